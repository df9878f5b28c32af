import { expect, test } from 'vitest';
import { formerAgentsIn, isUpToDate, recoveryText } from '../../../../src/host/identity/recovery-file.ts';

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

test('a recovery file is out of date after a change of the settings, and after a host has joined', () => {
  const text = recoveryText('h1', CONFIG, AGENTS);
  const h1 = { name: 'h1', version: 1, certificates: [AGENTS.slice(AGENTS.indexOf('-----'))] } as const;
  expect(isUpToDate(text, CONFIG, [h1])).toBe(true);
  expect(isUpToDate(text, text, [h1])).toBe(true);
  expect(isUpToDate(text, `${CONFIG}snapshots: {}\n`, [h1])).toBe(false);
  expect(isUpToDate(text, CONFIG, [h1, { ...h1, name: 'h2', certificates: ['another'] }])).toBe(false);
});
