import * as z from 'zod';
import { agentList } from '../agents/new-host.ts';
import { signers } from '../agents/signers.ts';
import { generationExchange } from '../cluster/generation.ts';
import { committedEnd, endComparison, historyAnnouncement } from '../cluster/history.ts';
import { hashAnswer, hashScope, revisionAnswer, revisionQuestion } from '../cluster/member-agreement.ts';
import { leasesRequest, memberLeases, revivedKeys } from '../log/ended-leases.ts';
import { piecePartAnswer, piecePartRequest, piecesAnswer, piecesRequest } from '../log/log-transfer.ts';
import { memberEndRequest, survivorRequest } from '../log/point.ts';
import { storedLogExchange } from '../offsite/log-upload.ts';
import { claimExchange } from '../offsite/store-claim.ts';
import {
  hostFacts,
  manifestRequest,
  probeRequest,
  probeResponse,
  replayedLog,
  setAsideFacts,
  setAsideRequest,
} from '../recovery/host-facts.ts';
import { changesRequest, lostKeys } from '../recovery/lost-keys.ts';
import {
  knownMemberAnswer,
  knownMemberRequest,
  memberAddRequest,
  memberAddResponse,
  memberChangeRequest,
  memberFacts,
  memberLinks,
} from '../recovery/membership.ts';
import {
  advanceRequest,
  controlPlaneState,
  gateFacts,
  gateRequest,
  nextStartFacts,
  nextStartRequest,
  operatorRequest,
  outcomeRequest,
  outcomeResponse,
  participantReport,
  promiseRequest,
} from '../recovery/messages.ts';
import { operationView } from '../recovery/operation-view.ts';
import { hostKeys, keysRequest, snapshotEncryption } from '../snapshot/encryption-keys.ts';
import { includedPartAnswer, includedPartRequest } from '../snapshot/included-files.ts';
import { snapshotManifest } from '../snapshot/snapshot-manifest.ts';
import { hostFingerprint, hostSummary } from '../status/cluster-status.ts';
import { clockAnswer, hostReport } from '../status/doctor-report.ts';

const nothing = z.object({});

/**
 * The methods that agents call on each other, with their parameters and results. Every string and
 * list must have a maximum, because a peer can send anything.
 *
 * `since` is the oldest protocol version in which the method works as it does here. A call to or from
 * an older peer fails with `PEER_OUTDATED`.
 */
export const PEER_METHODS = {
  /** The agents that each side knows by their keys. */
  'agents.exchange': { since: 1, params: agentList, result: agentList },
  'generation.exchange': { since: 0, params: generationExchange, result: generationExchange },
  /** Names the history of a cluster after another one has ended. */
  'history.announce': { since: 3, params: historyAnnouncement, result: nothing },
  /** Whether the log of the host's member has this entry. The host records a fork. */
  'history.compare': { since: 3, params: committedEnd, result: z.object({ found: endComparison }) },
  /** The last entry in the newest pieces of the host. */
  'history.end': { since: 3, params: nothing, result: z.object({ end: committedEnd.optional() }) },
  'host.changes': { since: 1, params: changesRequest, result: lostKeys },
  'host.clock': { since: 0, params: nothing, result: clockAnswer },
  'host.doctor': { since: 1, params: nothing, result: hostReport },
  /** Whether the Kubernetes API server of the host has some encryption keys. */
  'host.encryption': { since: 2, params: keysRequest, result: hostKeys },
  'host.facts': { since: 2, params: nothing, result: hostFacts },
  'host.fingerprint': { since: 1, params: nothing, result: hostFingerprint },
  'host.next-start': { since: 2, params: nextStartRequest, result: nextStartFacts },
  /** The operation that runs or is stuck on the host, or else the newest one that ended within a day. */
  'host.operation': { since: 1, params: nothing, result: z.object({ operation: operationView.optional() }) },
  'host.leases': { since: 3, params: nothing, result: memberLeases },
  'host.probe': { since: 0, params: probeRequest, result: probeResponse },
  'host.summary': { since: 1, params: nothing, result: hostSummary },
  'host.replay': { since: 2, params: nothing, result: replayedLog },
  'host.set-aside': { since: 1, params: setAsideRequest, result: setAsideFacts },
  'log.pieces': { since: 2, params: piecesRequest, result: piecesAnswer },
  'log.read': { since: 2, params: piecePartRequest, result: piecePartAnswer },
  'log.replay': { since: 2, params: memberEndRequest, result: snapshotManifest },
  'member.add': { since: 0, params: memberAddRequest, result: memberAddResponse },
  /** Whether the host would accept `lifeboat member rejoin` now. */
  'member.check': { since: 1, params: nothing, result: nothing },
  /** Asks the agent to compare the members itself, soon. */
  'member.compare': { since: 2, params: nothing, result: nothing },
  /** Copies the database of the member into the catalog of its host. */
  'member.copy': { since: 2, params: nothing, result: snapshotManifest },
  'member.facts': { since: 0, params: nothing, result: memberFacts },
  'member.hash': { since: 2, params: hashScope, result: hashAnswer },
  'member.known': { since: 1, params: knownMemberRequest, result: knownMemberAnswer },
  'member.links': { since: 2, params: nothing, result: memberLinks },
  /** Stores the database of the member, with all later entries, as a point on its host. */
  'member.point': { since: 4, params: survivorRequest, result: snapshotManifest },
  'member.promote': { since: 0, params: memberChangeRequest, result: nothing },
  'member.remove': { since: 0, params: memberChangeRequest, result: nothing },
  /** The revision of the member after an entry. */
  'member.revision': { since: 4, params: revisionQuestion, result: revisionAnswer },
  /** Which off-site store the cluster of each side owns. */
  'offsite.exchange': { since: 2, params: claimExchange, result: claimExchange },
  /** How far the off-site store has the log. */
  'offsite.log': { since: 2, params: storedLogExchange, result: storedLogExchange },
  'restore.advance': { since: 1, params: advanceRequest, result: participantReport },
  'restore.control-plane': { since: 2, params: outcomeRequest, result: controlPlaneState },
  'restore.gate': { since: 1, params: gateRequest, result: gateFacts },
  'restore.outcome': { since: 1, params: outcomeRequest, result: outcomeResponse },
  'restore.promise': { since: 1, params: promiseRequest, result: participantReport },
  'restore.request': { since: 1, params: operatorRequest, result: nothing },
  'signers.exchange': { since: 2, params: signers, result: signers },
  /** The encryption keys of Kubernetes that the values of a snapshot need. */
  'snapshot.encryption': { since: 2, params: manifestRequest, result: snapshotEncryption },
  /** The files of `snapshots.include` that are stored with a snapshot. Only with mutual TLS. */
  'snapshot.files': { since: 2, params: includedPartRequest, result: includedPartAnswer },
  'snapshot.leases': { since: 3, params: leasesRequest, result: revivedKeys },
  'snapshot.manifest': { since: 2, params: manifestRequest, result: snapshotManifest },
  /** The newest verified snapshots of the current cluster on the host, newest first. */
  'snapshot.newest': {
    since: 2,
    params: nothing,
    result: z.object({ snapshots: z.array(snapshotManifest).max(64) }),
  },
  'snapshot.verify': { since: 2, params: manifestRequest, result: snapshotManifest },
} as const;

export type PeerMethod = keyof typeof PEER_METHODS;
export type PeerParams<M extends PeerMethod> = z.output<(typeof PEER_METHODS)[M]['params']>;
export type PeerResult<M extends PeerMethod> = z.output<(typeof PEER_METHODS)[M]['result']>;

/** Handles the calls of peers. `peer` is the authenticated name of the caller. */
export type PeerHandlers = {
  readonly [M in PeerMethod]: (peer: string, params: PeerParams<M>, signal: AbortSignal) => Promise<unknown>;
};

export function isPeerMethod(method: string): method is PeerMethod {
  return Object.hasOwn(PEER_METHODS, method);
}
