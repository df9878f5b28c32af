import type { ParticipantReport } from '../../src/formats/recovery/messages.ts';
import { chooseSnapshot, type Candidate } from '../../src/recovery/restore/plan/choose-snapshot.ts';
import type {
  CoordinatorEvent,
  CoordinatorState,
} from '../../src/recovery/restore/protocol/coordinator-state.ts';
import { transitionCoordinator } from '../../src/recovery/restore/protocol/coordinator.ts';
import { transitionParticipant } from '../../src/recovery/restore/protocol/participant.ts';
import type { FaultKind } from './fault-kinds.ts';
import { REAL_RULES, type Rules } from './rules.ts';

type Change = Partial<Rules>;

interface PlantedFault {
  readonly change: Change;
  /** The invariant that the defect must break first. */
  readonly invariant: RegExp;
  /**
   * The first run of series 1 that can find the defect. Tests skip the earlier runs to save time.
   */
  readonly firstRun: number;
  /**
   * Use only these faults. For defects that need several of them on one host within a short time.
   */
  readonly faults?: readonly FaultKind[];
}

/** Defects that the simulator must find. Each entry is the real code with one defect. */
export const PLANTED_FAULTS: Readonly<Record<string, PlantedFault>> = {
  'decides before all hosts are stopped': planted(
    { transitionCoordinator: treatingStoppingAsStopped },
    undefined,
    100,
  ),
  'acts on a decision that only the coordinator synced': planted(
    { transitionCoordinator: countingItselfForAll },
    /^I5: /,
  ),
  'accepts an old epoch': planted({ refusesOldEpochs: false }, /^I6: /),
  'promises while an effect still runs': planted({ endsWorkBeforePromise: false }, /^I6: /),
  'rolls back because a host is unreachable': planted(
    { transitionCoordinator: treatingSilenceAsFailure },
    /^I3: /,
  ),
  'releases before the acceptance is durable': planted(
    { transitionParticipant: finishingAtTheVote },
    /^I5: /,
  ),
  'treats a decision that could not be written as an abort': planted(
    { waitsAfterFailedWrite: false },
    /^I2: /,
    5500,
  ),
  'starts etcd after half of the swap': planted({ startsWholeDataOnly: false }, /^I10: /),
  'skips the sync of a directory': planted({ syncsDirectories: false }, undefined, 1200),
  'records a completed step without a sync': {
    ...planted({ sealsFoundSteps: false }, /^I10: /, 1400),
    faults: ['step failed', 'power cut'],
  },
  'repeats a completed step': planted({ skipsDoneSteps: false }, /^I3: /),
  'does not check the hash of a staged copy': planted({ comparesCopies: false }, /^I1: /),
  'does not check the hash of a download': planted({ comparesDownloads: false }, /^I1: /, 650),
  'offers a snapshot whose verification failed': planted(
    { chooseSnapshot: ignoringFailedVerifications },
    /^I7: /,
  ),
  'stops etcd before all control planes': planted({ awaitsControlPlanes: false }, /^I11: /),
  'stops a running etcd to abort': planted({ finishesBegunStopOnly: false }, /^I11: /),
  'leaves a control plane parked': planted({ returnsControlPlane: false }, /^I12: /),
  'accepts reports from a reimaged host': planted({
    checksJournalId: false,
    transitionCoordinator: acceptingAnyJournal,
  }),
};

function planted(change: Change, invariant = /^I\d+: /, firstRun = 0): PlantedFault {
  return { change, invariant, firstRun };
}

export function rulesWith(change: Change): Rules {
  return { ...REAL_RULES, ...change };
}

function treatingStoppingAsStopped(
  state: CoordinatorState,
  event: CoordinatorEvent,
): ReturnType<typeof transitionCoordinator> {
  if (event.type !== 'report' || !['stopping', 'stopped'].includes(state.phase)) {
    return transitionCoordinator(state, event);
  }
  const { phase } = event.report;
  const report: ParticipantReport =
    phase === 'prepared' || phase === 'stopping' ? { ...event.report, phase: 'confirmed' } : event.report;
  return transitionCoordinator(state, { type: 'report', report });
}

/** Counts the coordinator's own vote as the vote of every host. */
function countingItselfForAll(
  state: CoordinatorState,
  event: CoordinatorEvent,
): ReturnType<typeof transitionCoordinator> {
  if (event.type !== 'report' || event.report.agent !== state.epoch.agent)
    return transitionCoordinator(state, event);
  const { votes } = event.report;
  const reports = Object.fromEntries(
    Object.entries(state.reports).map(([agent, report]) => [agent, { ...report, votes }]),
  );
  return transitionCoordinator({ ...state, reports }, event);
}

function treatingSilenceAsFailure(
  state: CoordinatorState,
  event: CoordinatorEvent,
): ReturnType<typeof transitionCoordinator> {
  if (event.type !== 'silent' || state.phase !== 'verifying') return transitionCoordinator(state, event);
  const failure = { code: 'PEER_UNREACHABLE', message: `${event.agent} is unreachable` };
  return transitionCoordinator(state, { type: 'gate-failed', failure });
}

function finishingAtTheVote(...[state, event]: Parameters<typeof transitionParticipant>) {
  const isVote = event.type === 'advance' && event.goal === 'vote-accepted';
  return transitionParticipant(state, isVote ? { ...event, goal: 'finish' } : event);
}

function acceptingAnyJournal(
  state: CoordinatorState,
  event: CoordinatorEvent,
): ReturnType<typeof transitionCoordinator> {
  if (event.type !== 'report') return transitionCoordinator(state, event);
  const { agent, journalId } = event.report;
  return transitionCoordinator(state, {
    type: 'report',
    report: { ...event.report, journalId: state.journalIds[agent] ?? journalId },
  });
}

function ignoringFailedVerifications(
  ...[input, facts, clusterId]: Parameters<typeof chooseSnapshot>
): Candidate {
  const changedFacts = facts.map((host) => ({
    ...host,
    snapshots: host.snapshots.map((one) =>
      one.grade === 'failed' ? ({ ...one, grade: 'hashed' } as const) : one,
    ),
  }));
  return chooseSnapshot(input, changedFacts, clusterId);
}
