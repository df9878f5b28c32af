import { expect, test } from 'vitest';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';

/** Three lines. */
const SMALLEST = `agent: {name: host1}
etcd: {memberName: m1, endpoint: 'http://127.0.0.1:2379', peerUrls: ['http://10.0.0.1:2380'], dataDir: /var/lib/etcd}
supervisor: {kind: systemd}
`;
const SCHEDULE = "  schedule: {cron: '20 3 * * 0'}\n";

test("former keys give the same settings as today's, and a warning with the place of each", () => {
  const warnings: string[] = [];
  const onWarning = (warning: string): void => void warnings.push(warning);
  const former = `${SMALLEST}drill:\n${SCHEDULE}restore: {tool: /bin/etcdutl, peerGraceSeconds: 7}\n`;
  const todays = `${SMALLEST}testRestore:\n${SCHEDULE}restore: {peerGraceSeconds: 7}\n`;

  expect(parseConfig(former, 'c.yaml', { onWarning })).toEqual(parseConfig(todays, 'c.yaml', { onWarning }));
  expect(warnings).toEqual([
    'c.yaml:4:1 `drill` is a former name: use `testRestore`',
    expect.stringMatching(/^c\.yaml:6:11 `restore\.tool` is ignored, because .*: remove it$/),
  ]);
});

test.each([
  ['drill:\ntestRestore:\n', 'c.yaml:4:1 drill: is the former name of testRestore, and the file has both'],
  ['drill:\n  schedule:\n    cron: 7\n', 'c.yaml:6:11 drill.schedule.cron: '],
  ['drill:\n  shedule: {}\n', 'c.yaml:5:3 drill.shedule: unknown key'],
  ['restore: {tool: x, tools: x}\n', 'c.yaml:4:20 restore.tools: unknown key'],
  ['snapshots: {tool: x}\n', 'c.yaml:4:13 snapshots.tool: unknown key'],
])('refuses %j with the place and the key as it is written', (more, message) => {
  expect(() => parseConfig(SMALLEST + more, 'c.yaml')).toThrow(message);
});

test('checks the schedule of a former section', () => {
  const checks = { scheduleProblem: (): string => 'is never due' };
  expect(() => parseConfig(`${SMALLEST}drill:\n${SCHEDULE}`, 'c.yaml', checks)).toThrow(
    'c.yaml:5:20 drill.schedule.cron: is never due',
  );
});
