import { expect, test } from 'vitest';
import { isLoopback } from '../../../../../src/base/text/loopback.ts';
import { parseListenAddress } from '../../../../../src/host/config/sections/fields.ts';

test.each([
  ['127.0.0.1:7400', { host: '127.0.0.1', port: 7400 }],
  ['[::1]:7400', { host: '::1', port: 7400 }],
  ['0.0.0.0:65535', { host: '0.0.0.0', port: 65_535 }],
])('parses %s', (text, expected) => {
  expect(parseListenAddress(text)).toEqual(expected);
});

test.each([
  'host:7400',
  '127.0.0.1',
  '::1:7400',
  '[127.0.0.1]:7400',
  '127.0.0.1:0',
  '127.0.0.1:65536',
  ':7400',
  '',
])('rejects %j', (text) => {
  expect(parseListenAddress(text)).toBeUndefined();
});

test('recognizes loopback addresses', () => {
  expect(
    ['127.0.0.1', '127.9.9.9', '::1', '[::1]', '0:0:0:0:0:0:0:1', 'localhost'].filter(isLoopback),
  ).toHaveLength(6);
  expect(
    ['0.0.0.0', '::', '10.0.0.1', '127.0.0.1.example.org', '::ffff:10.0.0.1', ''].filter(isLoopback),
  ).toEqual([]);
});
