import { execa } from 'execa';
import { dirname } from 'node:path';
import { expect } from 'vitest';
import { levelOf } from '../../../src/agent/page/level.ts';
import type { StatusProblem, ProblemId, RepairStep } from '../../../src/formats/status/problem.ts';
import { etcdBinary } from '../../support/etcd/etcd-binaries.ts';
import { LIFEBOAT, type LabHost } from '../../support/lab-cluster.ts';
import { QUICK_NODE } from '../../support/quick-node/quick-node.ts';
import { scrape } from '../../support/scrape.ts';
import { advised, PATIENT, statusWithAdvice, type Scene } from '../restore-scene.ts';

/** Returns the IDs of the problems of the cluster. The labs have no off-site copies. */
export async function problemIds({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { problems = [] } = await lab.ask(host, 'cluster.status', {});
  return problems.map(({ id }) => id).filter((id) => id !== 'no-offsite-copy');
}

/** Waits for a problem, and checks that each output shows it. Returns it as `lifeboat status --all` has it. */
export async function expectProblem(
  scene: Scene,
  host: LabHost,
  id: ProblemId,
  checkId: string,
): Promise<StatusProblem> {
  const { lab } = scene;
  const metric = async () =>
    (await scrape(host.monitoringUrl)).value('etcd_lifeboat_problem', { problem: id });
  await expect.poll(metric, PATIENT).toBe(1);
  await expect.poll(() => problemIds(scene, host), PATIENT).toEqual([id]);
  const cluster = await lab.ask(host, 'cluster.status', {});
  const [problem] = cluster.problems ?? [];
  if (problem?.id !== id) throw new Error(`expected ${id}: ${JSON.stringify(cluster.problems)}`);
  const isCritical = problem.severity === 'critical';
  expect(levelOf(cluster)).toBe(isCritical ? 'down' : 'warning');
  const [own, all, doctor] = await Promise.all([
    statusWithAdvice(scene, host),
    lab.cli(host, 'status', '--all'),
    lab.cli(host, 'doctor'),
  ]);
  for (const { stdout, exitCode } of [own, all]) {
    expect(stdout).toContain(`! ${problem.title}`);
    expect(exitCode).toBe(0);
  }
  const commands = problem.steps.flatMap(({ command }) => command ?? []);
  for (const command of commands) expect(`${all.stdout}\n`).toContain(`→ ${advised(host, command)}\n`);
  expect(doctor.stdout).toMatch(
    new RegExp(`^${isCritical ? 'fail' : 'warn'} +${checkId} .*\n(.*\n)? +→ `, 'm'),
  );
  return problem;
}

/** Types a printed command into a shell on a host, and returns its output. Throws if it fails. */
export async function type(host: LabHost, command: string): Promise<string> {
  const lifeboat = 'lifeboat() { "$NODE" "$LIFEBOAT" --socket "$SOCKET" --config "$CONFIG" "$@"; }';
  const { stdout } = await execa('sh', ['-c', `${lifeboat}\n${command}`], {
    stdin: 'ignore',
    env: {
      NODE: QUICK_NODE,
      LIFEBOAT,
      SOCKET: host.socket,
      CONFIG: host.configFile,
      PATH: `${dirname(etcdBinary('etcdctl'))}:${process.env['PATH'] ?? ''}`,
    },
  });
  return stdout;
}

/** Types the commands of a repair, each on its host, and answers the question of a rejoin. */
export async function follow({ hosts, lab }: Scene, steps: readonly RepairStep[]): Promise<void> {
  for (const { host: name, command } of steps) {
    if (command === undefined) continue;
    const host = hosts.find((one) => one.name === name) ?? lab.host(0);
    const line = command.endsWith('member rejoin') ? `${command} --yes` : command;
    // etcd changes no members until they have been connected for five seconds.
    if (command.includes('member remove'))
      await expect.poll(() => type(host, line), PATIENT).toContain('removed');
    else await type(host, line);
  }
}

/** Raises an alarm as etcd itself does. */
export async function raiseAlarm({ lab }: Scene, host: LabHost, alarm: 'CORRUPT' | 'NOSPACE'): Promise<void> {
  const { memberId = '' } = (await lab.ask(host, 'status', {})).etcd;
  const body = JSON.stringify({ action: 'ACTIVATE', memberID: BigInt(`0x${memberId}`).toString(), alarm });
  const response = await fetch(`${host.clientUrl}/v3/maintenance/alarm`, { method: 'POST', body });
  if (!response.ok) throw new Error(await response.text());
}

/** The quota for `fillQuota`. */
export const SMALL_QUOTA = '--quota-backend-bytes=1048576';

/** Overwrites one key until etcd refuses it. */
export async function fillQuota({ lab }: Scene, host: LabHost, ...flags: string[]): Promise<void> {
  const put = () => lab.ctl(host, ...flags, 'put', 'large', 'x'.repeat(100_000)).catch(String);
  await expect.poll(put, { ...PATIENT, interval: 10 }).toContain('database space exceeded');
}
