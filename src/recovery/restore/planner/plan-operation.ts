import { randomBytes } from 'node:crypto';
import type { DoubtOf } from '../../../backup/catalog/ranking/find-latest.ts';
import { AgentError, asAgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { compactTime } from '../../../base/text/units.ts';
import type { WantedPoint } from '../../../formats/log/point.ts';
import type { SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import type { LostKeys } from '../../../formats/recovery/lost-keys.ts';
import {
  isUndo,
  type OperationPlan,
  type RestorePlan,
  type UndoPlan,
} from '../../../formats/recovery/plan.ts';
import { commandText, valuesOf, type NextCommand } from '../../../formats/status/next-command.ts';
import { adviseActions } from '../../../health/advice/actions/recommend-actions.ts';
import { restoreFrom } from '../../../health/advice/actions/recommend-restore.ts';
import { adviceSentence, proposalOf, type Advice } from '../../../health/advice/commands/advice.ts';
import { planWith } from '../../../health/advice/commands/commands.ts';
import { withoutControl } from '../../../health/advice/commands/without-control.ts';
import type { ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { firstRevisionOf } from '../../../health/assessment/loss/loss-of-undo.ts';
import {
  collectFacts,
  FACTS_TIMEOUT_MS,
  probeFrom,
  type CollectedFacts,
  type Planner,
} from '../../../health/survey/collect-facts.ts';
import { settleLoss } from '../../../health/survey/settle-loss.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { requireReachablePeers } from '../gate/probe-urls.ts';
import { refuseCorruptUndo } from '../plan/alarms.ts';
import { chooseSnapshot, doubtOf, soundCandidates, type Candidate } from '../plan/choose-snapshot.ts';
import { kubernetesUndoWarnings, kubernetesWarnings, refuseReusedRevisions } from '../plan/kubernetes.ts';
import { refuseFailingStarts, startWarnings } from '../plan/next-starts.ts';
import { planCommandFor } from '../plan/plan-command.ts';
import type { PlanCircumstances, PlanInput } from '../plan/plan-request.ts';
import { assessSeen, decidePlan, guardHosts } from '../plan/plan-restore.ts';
import { decideUndo, type UndoInput } from '../plan/plan-undo.ts';
import { stepsByHand } from '../plan/steps-by-hand.ts';
import { askForKeyWarnings } from './ask-for-keys.ts';
import { askNextStarts } from './ask-next-starts.ts';
import { checkProposals } from './check-proposals.ts';
import { askForLeaseWarnings } from './ended-leases.ts';
import { addLossFromLog, type StoreForPlan } from './loss-from-log.ts';

/**
 * Makes a restore plan from the facts of all hosts. Read-only.
 *
 * @throws {AgentError} a guard's code, with the possible repairs in `details.proposals`.
 */
export async function planOperation(
  planner: Planner,
  asked: PlanInput,
  store: Promise<StoreForPlan>,
  signal: AbortSignal,
): Promise<RestorePlan> {
  const seen: PlanCircumstances = {
    ...(await collectCircumstances(planner, asked.without, signal)),
    clusterToken: `lifeboat-${randomBytes(12).toString('hex')}`,
  };
  const input = { ...asked, offsiteRevision: (await store).highestRevision };
  const ofMembers = await addLostKeys(
    planner.call,
    await decideOrPropose(planner, { input, seen, decide: () => decidePlan(input, seen) }, signal),
    signal,
  );
  const plan = await addLossFromLog(planner, ofMembers, { facts: seen.facts, store: await store }, signal);
  await requireDeadHosts(planner.call, plan, signal);
  const [starts, lackingKeys, ofLeases] = await Promise.all([
    askNextStarts(planner.call, plan.decided, signal, { findsKubernetes: true }),
    askForKeyWarnings(planner.call, plan.decided, signal),
    askForLeaseWarnings(planner.call, plan, signal),
  ]);
  refuseReusedRevisions(plan.decided, seen.facts, starts);
  refuseFailingStarts(plan.decided, starts);
  await requireReachablePeers(planner.call, plan, seen.facts, signal);
  const proposals = await checkProposals(planner.call, proposalsFor(input, seen, plan), signal);
  const warnings = [
    ...lackingKeys,
    ...startWarnings(plan.decided, starts),
    ...kubernetesWarnings(plan.decided, seen.facts, starts),
    ...plan.measured.warnings,
    ...ofLeases,
  ];
  const byHand = stepsByHand(plan.decided, starts);
  return {
    ...plan,
    measured: {
      ...plan.measured,
      warnings,
      proposals: proposals.map((advice) => withoutControl(proposalOf(advice), byHand?.because ?? [])),
      ...(byHand && { byHand }),
    },
  };
}

export type { PlanInput };

/** What the hosts have, from which a point in time can be made. */
export interface HostsBeforePlan {
  readonly assessment: ClusterAssessment;
  /** The verified snapshots that no host doubts. */
  readonly sound: readonly Candidate[];
  /** The IDs of all snapshots that a host has undamaged, also of doubted ones. */
  readonly knownIds: ReadonlySet<string>;
  /** Also for a copy in the store. */
  readonly doubtOf: DoubtOf;
}

/** Asks all hosts. Leaves out those that do not respond. */
export async function surveyHosts(
  planner: Planner,
  without: readonly string[],
  signal: AbortSignal,
): Promise<HostsBeforePlan> {
  return hostsOf(await collectFacts(planner, planner.agents, signal), without);
}

/**
 * Like `surveyHosts`, and refuses at once what `planOperation` would refuse with any snapshot. A replay takes long.
 *
 * @returns Also the snapshot that `latest` means.
 */
export async function surveyBeforePlan(
  planner: Planner,
  input: PlanInput,
  signal: AbortSignal,
): Promise<{ readonly hosts: HostsBeforePlan; readonly latest: Candidate | undefined }> {
  const seen = { ...(await collectFacts(planner, planner.agents, signal)), agents: planner.agents };
  const hosts = hostsOf(seen, input.without);
  const decide = (): unknown => guardHosts(input, seen, hosts.assessment);
  await decideOrPropose(planner, { input, seen, decide }, signal);
  try {
    return { hosts, latest: chooseSnapshot(input, seen.facts, hosts.assessment) };
  } catch {
    return { hosts, latest: undefined };
  }
}

function hostsOf(seen: CollectedFacts, without: readonly string[]): HostsBeforePlan {
  const known = seen.facts.flatMap(({ snapshots }) => snapshots).filter(({ grade }) => grade !== 'failed');
  const knownIds = new Set(known.map(({ id }) => id));
  return {
    assessment: assessSeen(seen, without),
    sound: soundCandidates(seen.facts),
    knownIds,
    doubtOf: (manifest) => doubtOf(seen.facts, manifest),
  };
}

/** Makes a plan that undoes a finished operation. Read-only. @throws {AgentError} a guard's code. */
export async function planUndo(planner: Planner, input: UndoInput, signal: AbortSignal): Promise<UndoPlan> {
  const seen = await collectCircumstances(planner, input.without, signal);
  const agents = seen.facts.map(({ agent }) => agent);
  const setAside = await Promise.all(
    agents.map((agent) => askSetAside(planner.call, agent, input.operation, signal)),
  );
  const plan = await addLostKeys(planner.call, decideUndo(input, { ...seen, setAside }), signal);
  refuseCorruptUndo(plan.decided, setAside);
  await requireDeadHosts(planner.call, plan, signal);
  const starts = await askNextStarts(planner.call, plan.decided, signal);
  refuseFailingStarts(plan.decided, starts);
  await requireReachablePeers(planner.call, plan, seen.facts, signal);
  const warnings = [...plan.measured.warnings, ...kubernetesUndoWarnings(plan.decided, starts)];
  return { ...plan, measured: { ...plan.measured, warnings } };
}

async function collectCircumstances(
  planner: Planner,
  without: readonly string[],
  signal: AbortSignal,
): Promise<Omit<PlanCircumstances, 'clusterToken'>> {
  const { coordinator, agents, clock } = planner;
  const nowMs = clock.now();
  const operation = `${compactTime(nowMs)}-${randomBytes(3).toString('hex')}`;
  const found = await collectFacts(planner, agents, signal);
  const facts = await settleLoss(planner.call, { ...found, assessment: assessSeen(found, without) }, signal);
  return { coordinator, operation, nowMs, agents, ...found, facts };
}

/**
 * Asks a host for the data that an operation set aside there.
 *
 * @throws {AgentError} `GUARD_HOSTS_MISSING`. A host that only responds slowly must not be planned
 *   without its data.
 */
async function askSetAside(
  call: CallAgent,
  agent: string,
  operation: string,
  signal: AbortSignal,
): Promise<SetAsideFacts> {
  try {
    const options = { timeoutMs: FACTS_TIMEOUT_MS, signal };
    return await call(agent, 'host.set-aside', { operation }, options);
  } catch (cause) {
    signal.throwIfAborted();
    throw new AgentError(
      'GUARD_HOSTS_MISSING',
      `cannot get the set-aside data of ${agent}: ${messageOf(cause)}`,
      { cause, details: { hosts: [agent] } },
    );
  }
}

/** Adds the possible repairs to the error of a refused plan, the least destructive first. */
async function decideOrPropose<T>(
  { call }: Planner,
  {
    input,
    seen,
    decide,
  }: { readonly input: PlanInput; readonly seen: CollectedFacts; readonly decide: () => T },
  signal: AbortSignal,
): Promise<T> {
  try {
    return decide();
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    const found = await checkProposals(call, proposalsFor(input, seen, undefined), signal);
    const proposals = found.filter(({ action }) => action !== 'nothing').map(adviceSentence);
    throw new AgentError(code, message, { cause, details: { ...details, proposals } });
  }
}

function proposalsFor(input: PlanInput, seen: CollectedFacts, plan: RestorePlan | undefined): Advice[] {
  const { without, discardCurrent, point } = input;
  const evidence = { hosts: seen.facts, silent: seen.silent, openUrls: seen.openUrls, declaredDead: without };
  const plain = { '--without': without };
  const discarding = planWith({ ...plain, '--discard-current': discardCurrent });
  const typed: NextCommand[] = [planWith(plain), { name: 'restore run', options: plain }, discarding];
  // The advice must not be to type the same command again.
  return adviseActions(evidence, assessSeen(seen, without), plan).flatMap((advice) => {
    if (hasCommandOf(typed, advice) || (plan !== undefined && namesHistoryOf(point, advice)))
      return restoreFrom(plan);
    if (plan !== undefined || point === undefined) return [advice];
    const kept = withPoint(advice, input, point);
    return hasCommandOf([planCommandFor(input, point)], kept) ? [] : [kept];
  });
}

function namesHistoryOf(point: WantedPoint | undefined, { command }: Advice): boolean {
  const history = command?.options?.['--history'];
  return point?.by === 'now' && history !== undefined && history === point.history;
}

function hasCommandOf(commands: readonly NextCommand[], { command }: Advice): boolean {
  return command !== undefined && commands.some((each) => commandText(each) === commandText(command));
}

/** Advice after a refusal must not lead to other data than the operator asked for. */
function withPoint(advice: Advice, input: PlanInput, point: WantedPoint): Advice {
  const { command, condition } = advice;
  if (command?.name !== 'restore plan' && command?.name !== 'restore run') return advice;
  const discardCurrent = input.discardCurrent || command.options?.['--discard-current'] === true;
  const next = planCommandFor({ ...input, without: valuesOf(command, '--without'), discardCurrent }, point);
  const what = 'find out what a restore to this point would do and lose; this changes nothing';
  return { action: 'restore', condition, what, command: next };
}

/**
 * Checks from all participants that no member runs on a host that the operator declared dead. An
 * undo also checks the members that it would leave running.
 *
 * @throws {AgentError} `GUARD_HOST_ALIVE` with the reachable URLs.
 */
export async function requireDeadHosts(
  call: CallAgent,
  plan: OperationPlan,
  signal: AbortSignal,
): Promise<void> {
  const { decided } = plan;
  const otherUrls = 'undoes' in decided ? decided.strangerUrls : [];
  const urls = [...new Set([...decided.without.flatMap((host) => host.urls), ...otherUrls])];
  if (urls.length === 0) return;
  await Promise.all(
    decided.hosts.map(async ({ agent }) => {
      const answering = await probeFrom(call, agent, urls, signal);
      if (answering.length === 0) return;
      const why = otherUrls.some((url) => answering.includes(url))
        ? 'the plan has no host for it'
        : 'you declared its host dead (--without)';
      throw new AgentError('GUARD_HOST_ALIVE', `${agent} still reaches ${answering.join(', ')}, but ${why}`);
    }),
  );
}

const TIMEOUT_MS = 20_000;

/**
 * Adds the keys that the operation loses to a plan. Asks the agent with the newest data. Does nothing if no revision is
 * lost, or if their number is unknown.
 */
async function addLostKeys<P extends OperationPlan>(
  call: CallAgent,
  plan: P,
  signal: AbortSignal,
): Promise<P> {
  const { newest, lostRevisions = 0, lostAtMost = 0 } = plan.measured;
  if (newest === undefined || Math.max(lostRevisions, lostAtMost) === 0) return plan;
  const afterRevision = isUndo(plan) ? firstRevisionOf(plan.decided.undoes) : plan.decided.snapshot.revision;
  const lost = await askForChanges(call, { agent: newest.agent, afterRevision }, signal);
  return { ...plan, measured: { ...plan.measured, lostKeys: lost } };
}

async function askForChanges(
  call: CallAgent,
  { agent, afterRevision }: { readonly agent: string; readonly afterRevision: number },
  signal: AbortSignal,
): Promise<LostKeys> {
  try {
    const options = { timeoutMs: TIMEOUT_MS, signal };
    return await call(agent, 'host.changes', { afterRevision }, options);
  } catch (error) {
    signal.throwIfAborted();
    return { unknown: `${agent}: ${messageOf(error)}`.slice(0, 8192) };
  }
}
