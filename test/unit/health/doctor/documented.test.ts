import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { reportOf } from '../../../../src/formats/status/doctor-report.ts';
import { CHECK_IDS, ok, skipped, warn, worstOf } from '../../../../src/health/doctor/checks/check.ts';

test('docs/cli.md lists all checks in display order', async () => {
  const text = await readFile(new URL('../../../../docs/cli.md', import.meta.url), 'utf8');
  const section = text.slice(text.indexOf('## lifeboat doctor'), text.indexOf('## lifeboat snapshot'));
  expect([...section.matchAll(/^\| `([a-z0-9.]+)`/gm)].map(([, id]) => id)).toEqual(CHECK_IDS);
});

test('combines results by the worst status, and ignores skipped checks', () => {
  const found = [ok('data.swap', 'a'), warn('data.swap', 'b', 'do b'), warn('data.swap', 'c', 'do b')];
  expect(worstOf('data.swap', found)).toEqual({
    id: 'data.swap',
    status: 'warn',
    found: 'b; c',
    hint: 'do b',
  });
  const host = { agent: 'h1', by: 'agent', user: 'etcd', checkedAt: '2026-11-23T12:00:00.000Z' } as const;
  const statusOf = (...checks: typeof found) => reportOf([{ ...host, checks }]).status;
  expect(statusOf(skipped('data.swap', 'x'))).toBe('ok');
  expect(statusOf(...found)).toBe('warn');
});
