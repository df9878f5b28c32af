import type { OperationView } from '../../src/formats/recovery/operation-view.ts';
import { until } from '../support/until.ts';
import { checkLossNumbers, checkPlannedLoss, checkRestoreEnd, checkRevisions } from './checks.ts';
import type { TrueLoss } from './ledger.ts';
import type { Planned } from './plan.ts';
import type { Site } from './site.ts';
import { type, type Run } from './terminal.ts';

/** `broken`: etcd was stopped, and the lab no longer knows the state of the hosts. */
export type RestoreResult = 'finished' | 'unchanged' | 'rolled-back' | 'broken';

/** Types the last line of a plan, and makes checks 1 to 4. */
export async function restore(run: Run, planned: Planned): Promise<RestoreResult> {
  const { site, violations } = run;
  const { host, plan, text, typed, runCommand } = planned;
  const discardsCurrent = typed.includes('--discard-current');
  // A write after the plan would make the plan outdated.
  const tookWrites =
    site.client.lastOutcome === 'acknowledged' && (await site.client.tryRead()) !== undefined;
  const before = factsOf(site);
  const seen = site.client.gateway.highestRevision;
  const pids = await servingPids(site);
  await type(run, host, runCommand);
  const { operations } = await site.lab.ask(host, 'restore.status', {});
  const view = operations.find(({ operation }) => operation === plan.decided.operation);
  const phase = view?.phase ?? 'refused';
  const hasStopped = (await servingPids(site)) !== pids || isPastStop(view);
  const hasObstacle = site.hadTrouble || site.hostsWith('no-login').length > 0;
  run.ends.push(`restore ${phase}${timeText(plan)}`);
  violations.push(...checkRestoreEnd({ discardsCurrent, tookWrites, hasStopped, phase, hasObstacle }));
  if (phase === 'rolled-back') return phase;
  if (view?.phase !== 'finished') return hasStopped ? 'broken' : 'unchanged';

  await adoptNewCluster(
    site,
    plan.decided.hosts.map(({ agent }) => agent),
  );
  const { truth, isAccessLost, now } = await compareWithLedger(run, seen);
  violations.push(
    ...checkPlannedLoss({ ...before, measured: plan.measured, text, truth, isAccessLost }),
    ...checkLossNumbers('the finished restore', view, truth),
    ...checkRevisions({ ...before, seen, now, warnings: plan.measured.warnings }),
  );
  await checkProof(run, planned);
  return 'finished';
}

function timeText({ measured }: Planned['plan']): string {
  return measured.completeUntil === undefined ? '' : ', with a time of the loss';
}

/** No disaster changes a value on a disk, so no proof may fail. */
async function checkProof({ site, ends, violations }: Run, { plan, text }: Planned): Promise<void> {
  const host = site.lab.hosts.find(({ name }) => name === plan.decided.snapshot.takenBy);
  if (host === undefined || !/compared\s+with\s+a\s+replay/.test(text)) return;
  const proof = async () => (await site.lab.ask(host, 'status', {})).proof;
  await until('the end of the proof', async () => ((await proof())?.outcome ?? 'running') !== 'running');
  const { outcome = '', message = '' } = (await proof()) ?? {};
  ends.push(`proof ${outcome}${outcome === 'passed' ? '' : ` (${message})`}`);
  if (outcome === 'failed')
    violations.push({ check: 2, message: `the proof of the restore failed: ${message}` });
}

interface TransactionCondition {
  readonly truth: TrueLoss;
  readonly isAccessLost: boolean;
  readonly now: number;
}

/** Reads the cluster, and compares it with what the client had recorded. */
export async function compareWithLedger(
  { site: { client }, note }: Run,
  seen: number,
): Promise<TransactionCondition> {
  const { access } = client;
  const { keys, revision: now } = await client.readKeys();
  const truth = client.ledger.continueWith(keys);
  await client.readAccess();
  note(
    `lab: lost ${truth.atLeast} to ${truth.atMost} revisions; revision ${seen} -> ${now}; access ${access} -> ${client.access}`,
  );
  return { truth, isAccessLost: client.access !== access, now };
}

function isPastStop(view: OperationView | undefined): boolean {
  return view !== undefined && (view.stoppedAt !== undefined || view.phase !== 'aborted');
}

function factsOf(site: Site): { hadQuorum: boolean; areAllLogsReadable: boolean; hasRecords: boolean } {
  const hasQuorum = site.expectsQuorum();
  return {
    hadQuorum: hasQuorum && site.hostsWith('no-login').length === 0,
    // Nobody can tell whether a frozen member is only slow.
    areAllLogsReadable: !hasQuorum && site.hostsWith('wiped', 'no-agent', 'no-login', 'frozen').length === 0,
    hasRecords: site.hasRecords(),
  };
}

async function servingPids(site: Site): Promise<string> {
  const hosts = site.hostsWithout('down', 'wiped');
  return String(await Promise.all(hosts.map((host) => site.etcdPids(host))));
}

async function adoptNewCluster(site: Site, members: readonly string[]): Promise<void> {
  for (const host of site.lab.hosts) {
    const conditions = site.conditionsOf(host);
    if (!members.includes(host.name)) conditions.add('left-out');
    else
      for (const gone of ['down', 'frozen', 'cut-off', 'wiped', 'respelled'] as const)
        conditions.delete(gone);
  }
  site.client.gateway.forgetTokens();
  await site.settle();
}
