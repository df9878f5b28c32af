import type { Proposal } from '../../src/formats/recovery/plan.ts';
import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { checkNothingLost, checkRevisions } from './checks.ts';
import { repair } from './faults.ts';
import { look } from './look.ts';
import { PLAN, planByHints, plannedBy, type Planned } from './plan.ts';
import { fixProblem } from './problems.ts';
import { compareWithLedger, restore } from './restore.ts';
import type { Temper } from './scenario.ts';
import type { Site } from './site.ts';
import { notAccepted, type, type Run, type Typed } from './terminal.ts';

const MAX_REPAIRS = 6;

/** Does after a disaster what the product recommends. */
export async function recover(run: Run, temper: Temper): Promise<void> {
  const { site } = run;
  const agents = site.hostsWithout('no-agent');
  const host = agents[temper.host % agents.length] ?? site.lab.host(0);
  const first = await look(run, host);
  // For check 1. Without quorum, a write could only add to the logs.
  if (site.expectsQuorum()) await site.client.tryWrite();
  const plain = await type(run, host, PLAN);
  const planned = plain.exitCode === 0 ? await plannedBy(run, host, PLAN, plain) : undefined;
  if (planned !== undefined && site.expectsQuorum()) {
    // The agents check again before the stop, so only the restore itself decides check 1.
    if ((await restore(run, planned)) !== 'unchanged') return;
  }
  await followAdvice(run, { host, temper }, first, site.expectsQuorum() ? undefined : plain);
}

async function followAdvice(
  run: Run,
  seat: Seat,
  first: ClusterStatus,
  plain: Typed | undefined,
): Promise<void> {
  const goesBack = seat.temper.intent === 'go-back';
  const status = goesBack ? first : await followRepairs(run, seat, first);
  if (status === undefined) return;
  if (!goesBack && (await run.site.client.tryRead()) !== undefined) return;
  const planned = await planAsAdvised(run, seat, status, status === first ? plain : undefined);
  if (planned !== undefined) await runPlan(run, seat, planned);
}

async function runPlan(run: Run, seat: Seat, planned: Planned): Promise<void> {
  const isDisarmed = seat.temper.disarmsAlarms && planned.plan.decided.alarms.action === 'tolerate';
  const last = isDisarmed ? await planByHints(run, seat.host, `${planned.typed} --disarm-alarms`) : planned;
  if (last !== undefined && (await restore(run, last)) === 'finished') await look(run, seat.host);
}

interface Seat {
  readonly host: LabHost;
  readonly temper: Temper;
}

/** Starts and rejoins members. Returns the last status, or `undefined` after a command that failed. */
async function followRepairs(
  run: Run,
  { host, temper }: Seat,
  first: ClusterStatus,
): Promise<ClusterStatus | undefined> {
  const { site } = run;
  const seen = site.client.gateway.highestRevision;
  const tried = new Set<string>();
  const nameOf = ({ action, hosts, command }: Proposal): string => String([action, hosts, command]);
  const isPossible = (proposal: Proposal): boolean =>
    !tried.has(nameOf(proposal)) &&
    (proposal.action === 'rejoin' || (proposal.action === 'start' && temper.intent === 'repair'));
  let status = first;
  for (
    let next = status.proposals.find(isPossible);
    next !== undefined && tried.size < MAX_REPAIRS;
    next = status.proposals.find(isPossible)
  ) {
    tried.add(nameOf(next));
    if (!(await followRepair(run, next))) return undefined;
    await site.settle();
    await site.untilLinked();
    status = await look(run, host);
  }
  if ((await site.client.tryRead()) === undefined) return status;
  if (temper.intent === 'repair' && (await fixProblem(run, status))) await look(run, host);
  const { truth, isAccessLost, now } = await compareWithLedger(run, seen);
  run.ends.push(tried.size === 0 ? 'still works' : 'repaired');
  run.violations.push(
    ...checkNothingLost(truth, isAccessLost),
    ...checkRevisions({ seen, now, hasRecords: true, warnings: [] }),
  );
  return status;
}

/** Returns whether the product accepted the command. */
async function followRepair(run: Run, { action, hosts: names, command = '' }: Proposal): Promise<boolean> {
  const { site } = run;
  const hosts = site.lab.hosts.filter(({ name }) => names.length === 0 || names.includes(name));
  if (action === 'start') for (const host of hosts) await repair(site, host);
  // `doctor` only helps to find the cause, which the lab knows. Other programs could reach other clusters.
  if (!/^lifeboat (?!doctor)/.test(command)) return true;
  for (const host of hosts) {
    const typed = await type(run, host, command);
    if (typed.exitCode !== 0) {
      notAccepted(run, command, typed);
      return false;
    }
    if (action === 'rejoin')
      for (const gone of ['down', 'wiped', 'respelled'] as const) site.conditionsOf(host).delete(gone);
  }
  return true;
}

/** @param plain - The result of the plan without options, if nothing has changed since. */
async function planAsAdvised(
  run: Run,
  seat: Seat,
  status: ClusterStatus,
  plain: Typed | undefined,
): Promise<Planned | undefined> {
  const { host, temper } = seat;
  const advised = temper.savesFirst ? await saveFirst(run, status.proposals) : undefined;
  if (advised !== undefined) return await planByHints(run, host, advised);
  const planned = await planByHints(run, host, PLAN, plain);
  if (planned === undefined || !temper.savesFirst) return planned;
  const gentler = await saveFirst(run, planned.plan.measured.proposals ?? [], planned.typed);
  return gentler === undefined ? planned : await planByHints(run, host, gentler);
}

/** Follows the advice to restore newer data than that of the snapshots. Returns the next plan command. */
async function saveFirst(
  run: Run,
  proposals: readonly Proposal[],
  lastPlan = PLAN,
): Promise<string | undefined> {
  const advice = proposals.find(({ command = '' }) =>
    /^lifeboat (snapshot (save|copy)|restore plan .*--from-member)/.test(command),
  );
  if (advice?.command === undefined) return undefined;
  const { command } = advice;
  if (command.startsWith(PLAN)) return command;
  const typed = await type(run, hostOf(run.site, advice), command);
  if (typed.exitCode !== 0) notAccepted(run, command, typed);
  return /then `?(lifeboat [^`]*)/.exec(`${advice.what} ${command}`)?.[1] ?? lastPlan;
}

/** Returns the host that the advice names first. */
function hostOf({ lab }: Site, { command = '', what, hosts }: Proposal): LabHost {
  if (hosts.length === 1) return lab.hosts.find(({ name }) => name === hosts[0]) ?? lab.host(0);
  const number = /\bh(\d)\b/.exec(
    `${command.replaceAll(/--without h\d/g, '')} ${what} ${String(hosts)}`,
  )?.[1];
  return lab.host(Number(number) - 1);
}
