import { expect, test } from 'vitest';
import { formerAgentsIn, recoveryText, signersIn } from '../../../../src/host/identity/recovery-file.ts';

const CONFIG = '# Configuration of this host\n\nagent:\n  name: h1\n';
const AGENTS = 'agent h1 wss://h1:7400 1\n-----BEGIN CERTIFICATE-----\nAbC+/=\n-----END CERTIFICATE-----\n';

test('a recovery file is a configuration with the agents in comments', () => {
  const text = recoveryText('h1', CONFIG, AGENTS);
  expect(text).toContain(CONFIG);
  expect(text.replaceAll(/^#.*\n/gm, '').trim()).toBe('agent:\n  name: h1');
  expect(formerAgentsIn(text)).toBe(AGENTS);
  expect(formerAgentsIn(CONFIG)).toBeUndefined();
});

test('a host whose configuration is a recovery file writes one with the present agents', () => {
  const former = recoveryText('h1', CONFIG, AGENTS);
  const present = AGENTS.replace('AbC', 'XyZ');
  expect(recoveryText('h1', former, present)).toBe(recoveryText('h1', CONFIG, present));
});

test('settings that an operator adds below the certificates reach the next recovery file', () => {
  const edited = `${recoveryText('h1', CONFIG, AGENTS)}# my comment\nsnapshots: { keep: 5 }\n`;
  expect(formerAgentsIn(edited)).toBe(AGENTS);
  expect(recoveryText('h1', edited, AGENTS)).toContain('keep: 5');
});

const DISTRUST = { name: 'h3', after: '2026-11-23T15:00:00.000Z', serial: 1 };
const SIGNERS = { names: ['h1', 'h3'], distrusted: [DISTRUST] };

test('a recovery file has the former and the distrusted hosts once, in a comment of its head', () => {
  const text = recoveryText('h1', CONFIG, AGENTS, { signers: SIGNERS });
  expect(signersIn(text, 'config.yaml')).toEqual(SIGNERS);
  expect(signersIn(text.replaceAll('\n', '\r\n'), 'config.yaml')).toEqual(SIGNERS);
  expect(signersIn(CONFIG, 'config.yaml')).toBeUndefined();
  expect(text.slice(text.indexOf('\n\n'))).not.toContain('h3');
  expect(formerAgentsIn(text)).toBe(AGENTS);
  expect(recoveryText('h1', text, AGENTS, { signers: SIGNERS })).toBe(text);
  expect(() => signersIn(text.replace('"serial"', ''), 'config.yaml')).toThrow(/^config.yaml: .* is damaged/);
});
