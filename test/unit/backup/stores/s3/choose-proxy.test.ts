import { expect, test } from 'vitest';
import { chooseProxy } from '../../../../../src/backup/stores/s3/choose-proxy.ts';
import { readProxyVariables } from '../../../../../src/host/config/load/proxy-variables.ts';

const PROXY = 'http://proxy.example:3128';

function proxyOf(hostname: string, variables: NodeJS.ProcessEnv, key: { proxy?: string } = {}) {
  const settings = { proxyVariables: readProxyVariables(variables), ...key };
  return chooseProxy({ protocol: 'https:', hostname }, settings)?.url.origin;
}

test('the variable for the scheme names the proxy, unless the key is set', () => {
  expect(proxyOf('s3.example.org', { HTTPS_PROXY: PROXY })).toBe(PROXY);
  expect(proxyOf('s3.example.org', { HTTPS_PROXY: '', https_proxy: 'proxy.example:3128' })).toBe(PROXY);
  expect(proxyOf('s3.example.org', { HTTP_PROXY: PROXY })).toBeUndefined();
  expect(proxyOf('s3.example.org', { HTTPS_PROXY: PROXY }, { proxy: 'none' })).toBeUndefined();
  expect(proxyOf('s3.example.org', { NO_PROXY: '*' }, { proxy: PROXY })).toBe(PROXY);
});

test.each([
  ['*', 's3.example.org', true],
  ['localhost, Example.org', 's3.example.org', true],
  ['.example.org', 'a.s3.example.org', true],
  ['*.example.org', 's3.example.org', true],
  ['ample.org,', 's3.example.org', false],
  ['s3.example.org:443', 's3.example.org', true],
  ['s3.example.org:9000', 's3.example.org', false],
  ['192.0.2.0/24', '192.0.2.7', true],
  ['192.0.2.0/30,2.7,192.0.2.0/99,2001:db8::/32', '192.0.2.7', false],
  ['192.0.2.0/24', 's3.example.org', false],
  ['2001:db8::/32', '[2001:db8::1]', true],
  ['2001:db8::1', '[2001:db8::1]', true],
])('with NO_PROXY=%s, the connection to %s is direct: %s', (NO_PROXY, hostname, isDirect) => {
  expect(proxyOf(hostname, { HTTPS_PROXY: PROXY, NO_PROXY })).toBe(isDirect ? undefined : PROXY);
});

test('the error for another kind of proxy names the variable, and not its password', () => {
  const choose = () => proxyOf('s3.example.org', { HTTPS_PROXY: 'socks5://me:secret@proxy.example' });
  expect(choose).toThrow(/^HTTPS_PROXY(?!.*secret)/);
});
