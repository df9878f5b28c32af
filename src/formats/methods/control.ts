import * as z from 'zod';
import { AgentError } from '../../base/errors/agent-error.ts';
import { joinSources } from '../agents/new-host.ts';
import { ACCEPT_HISTORY_METHOD } from '../cluster/history.ts';
import { runningMember } from '../cluster/running-member.ts';
import {
  absolutePath,
  agentName,
  etcdId,
  failure,
  isoTime,
  operationId,
  revision,
  sha256Hex,
  sizeBytes,
  snapshotId,
} from '../fields/identifiers.ts';
import { auditHead, restoreKeysNote } from '../host/audit-record.ts';
import { CHANGES_METHODS } from '../log/changes.ts';
import { atRisk, logStatus, recoveryVerdict } from '../log/log-status.ts';
import { POINT_METHOD, reachedPoint } from '../log/point.ts';
import { restoreProof } from '../log/restore-proof.ts';
import { OFFSITE_METHODS } from '../offsite/offsite-methods.ts';
import { storeFindings } from '../offsite/store-claim.ts';
import { releaseParams, releaseResult } from '../recovery/host-release.ts';
import { takeoverOrder } from '../recovery/journal.ts';
import { joinPlan, joinRequest } from '../recovery/membership.ts';
import { operatorRequest } from '../recovery/messages.ts';
import { operationView } from '../recovery/operation-view.ts';
import { planHashBeginning } from '../recovery/plan-hash.ts';
import { planRequest } from '../recovery/plan-request.ts';
import { restorePlan, undoPlan } from '../recovery/plan.ts';
import { snapshotManifest } from '../snapshot/snapshot-manifest.ts';
import {
  pruneResult,
  saveResult,
  snapshotList,
  testRestoreResult,
  verifyResult,
} from '../snapshot/snapshot-results.ts';
import { storedSnapshots } from '../snapshot/stored-snapshots.ts';
import { clusterStatus } from '../status/cluster-status.ts';
import { doctorCheck, doctorReport } from '../status/doctor-report.ts';
import { problem } from '../status/problem.ts';

// The protocol between the CLI and the agent on the control socket: `POST /v1/<method>` with a JSON
// body. The response is NDJSON: any number of `progress` lines, then one `result` or one `error`.

const noFields = z.strictObject({});
/** A snapshot ID, or text that the agent rejects. */
const anyId = z.string().max(256);

/** Progress of a running method. */
const progress = z.object({
  phase: z.string(),
  bytes: sizeBytes.optional(),
  totalBytes: sizeBytes.optional(),
  operation: operationView.optional(),
});
export type Progress = z.infer<typeof progress>;

const check = z.object({
  /** The name of the check, one word. */
  check: z.string(),
  passed: z.boolean(),
  /** The check did not pass because it gave no answer in time. */
  isUnknown: z.boolean().optional(),
  /** The finding. */
  message: z.string(),
});
/** The result of one check of a probe. */
export type ReadinessCheck = z.infer<typeof check>;

const fenceStatus = z.object({
  /**
   * `superseded`: the member is fenced. `rejoining`: its data is being replaced. `fork`: no member
   * is fenced. `rival`: a restore replaced the cluster of this member, but the cluster still has
   * quorum, so the operator must decide. `reported`: too few hosts confirm the restore, so nothing
   * was changed.
   */
  state: z.enum(['superseded', 'rejoining', 'fork', 'rival', 'reported']),
  /** The operation that superseded the member, or the operations of a fork. */
  operations: z.array(z.string()),
  since: isoTime.optional(),
  /** The cluster ID in the data of this host. */
  clusterId: etcdId.optional(),
  memberId: etcdId.optional(),
  /** The current cluster. */
  newClusterId: etcdId.optional(),
  problem: z.string().optional(),
  /** Why the fence blocks no start. The agent then stops each etcd that starts. */
  whyNotHeld: z.string().optional(),
  /** The commands that the operator can run next. */
  next: z.array(z.string()),
});
export type FenceStatus = z.infer<typeof fenceStatus>;

const scheduleStatus = z.object({
  cron: z.string(),
  timeZone: z.string(),
  next: isoTime.optional(),
  running: z.boolean(),
  dropped: z.int(),
  missed: z.int(),
  last: z
    .object({
      startedAt: isoTime.optional(),
      endedAt: isoTime,
      outcome: z.string(),
      detail: z.string().optional(),
    })
    .optional(),
  /** Number of runs by outcome, including those before a restart of the agent. */
  counts: z.record(z.string(), z.int()).optional(),
});

export const agentStatus = z.object({
  agent: agentName,
  release: z.string(),
  pid: z.int(),
  startedAt: isoTime,
  configFile: z.string(),
  etcd: z.object({
    process: z.enum(['running', 'starting', 'stopped', 'failed']),
    pid: z.int().optional(),
    supervisor: z.string(),
    /** The agent may not stop or start etcd. */
    restoresByHand: z.boolean().optional(),
    endpoint: z.string(),
    dataDir: z.string(),
    ...runningMember.partial().shape,
    leaderId: etcdId.optional(),
    dbSizeBytes: sizeBytes.optional(),
    /** Why etcd is stopped or does not respond, or why it has no quorum or an unknown one. */
    problem: z.string().optional(),
    heldBy: z.string().optional(),
    /** A snapshot on this host with more data than the running cluster, which has lost data. */
    snapshotAhead: z.object({ id: snapshotId, revision }).optional(),
  }),
  /**
   * Why the member is kept stopped, or needs a decision by the operator. Missing if there is no
   * problem.
   */
  fence: fenceStatus.optional(),
  snapshots: storedSnapshots.extend({ running: progress.optional() }),
  /** Off-site copies. Missing if none are configured. */
  offsite: z
    .object({
      /** When the newest copy was stored, or last had all data of this host. */
      newestAt: isoTime.optional(),
      /** The upload that is running. `at`: when it last made progress. */
      running: progress.extend({ at: isoTime }).optional(),
      /** Why the newest copy is not newer. `since`: the first failed attempt. */
      waiting: z.object({ problem: z.string(), since: isoTime, nextAttemptAt: isoTime }).optional(),
      staleAfterSeconds: z.int(),
      ...storeFindings.shape,
    })
    .optional(),
  /** What would be lost if all disks failed now, as far as this host knows. */
  atRisk: atRisk.optional(),
  recovery: recoveryVerdict.optional(),
  /** Only on the host whose database a restore took. */
  proof: restoreProof.optional(),
  /** Missing without `snapshots.log`. */
  log: logStatus.optional(),
  schedule: scheduleStatus.optional(),
  /** Test restores. */
  testRestores: z.object({ schedule: scheduleStatus.optional(), running: z.boolean() }).optional(),
  peers: z.array(
    z.object({
      name: agentName,
      state: z.string(),
      since: isoTime,
      release: z.string().optional(),
      lastError: z.string().optional(),
    }),
  ),
  operations: z.array(operationView),
  /** The last line of the audit log, and its problems. */
  audit: z
    .object({
      path: z.string(),
      head: auditHead.optional(),
      problem: z.string().optional(),
      damage: z.string().optional(),
    })
    .optional(),
  /** What this host can see without its peers, the most urgent first. Missing if there are none. */
  problems: z.array(problem).optional(),
  /** Problems that nobody notices before the next boot or restore. */
  warnings: z.array(doctorCheck).optional(),
  /** The checks of /readyz. */
  checks: z.array(check).optional(),
  /** The monitoring listener. Missing if it is disabled. */
  monitoring: z.object({ listen: z.string(), problem: z.string().optional() }).optional(),
});
export type AgentStatus = z.infer<typeof agentStatus>;

const joinResult = z.object({
  id: z.string(),
  clusterId: etcdId,
  memberId: etcdId.optional(),
  /** The renamed directories. They are kept. */
  setAside: z.array(z.object({ from: z.string(), to: z.string() })),
  /** The agents of replaced hosts that are no peers any more. */
  forgotten: z.array(z.string()).optional(),
  /** Those that the operator must remove from `mesh.peers`. */
  stillPeers: z.array(z.string()).optional(),
});
export type JoinResult = z.infer<typeof joinResult>;

const cleanResult = z.object({
  olderThanMs: z.int().nonnegative(),
  items: z.array(
    z.object({
      path: z.string(),
      /** The restore or rejoin that set the data aside. */
      operation: z.string(),
      /**
       * `before`: data from before the operation. `restored`: restored data that a rollback
       * replaced.
       */
      kind: z.enum(['before', 'restored']),
      sizeBytes,
      /** Time when the operation was planned. */
      since: isoTime,
      fate: z.enum(['removable', 'removed', 'kept']),
      /** Why the data is kept. */
      why: z.string().optional(),
    }),
  ),
});

/** What became of the last request to apply a changed configuration. */
const lastReload = z.object({
  /** The agent read the file after this time. 0 before the first request. */
  beganAtMs: z.number(),
  state: z.enum(['applying', 'applied', 'refused']),
  /** The work that must end first. */
  waitsFor: z.string().optional(),
  /** Why the old settings stay. */
  problem: z.string().optional(),
});
export type LastReload = z.infer<typeof lastReload>;

/** `snapshots-anywhere`: also the newest ones on other hosts. `copies`: the off-site ones. */
export const idKind = z.enum(['snapshots', 'snapshots-anywhere', 'copies', 'operations']);
export type IdKind = z.infer<typeof idKind>;

/** The methods of the control socket, with their parameters and results. */
export const CONTROL_METHODS = {
  status: { params: noFields, result: agentStatus },
  'agent.name': { params: noFields, result: z.object({ agent: agentName }) },
  'agent.last-reload': { params: noFields, result: lastReload },
  /** All IDs that the operator can mean with a shortened one. */
  'ids.list': { params: z.strictObject({ of: idKind }), result: z.object({ ids: z.array(z.string()) }) },
  /** The state of all hosts, and the next commands. */
  'cluster.status': { params: noFields, result: clusterStatus },
  /** `all`: also run the checks on all peers. */
  doctor: { params: z.strictObject({ all: z.boolean() }), result: doctorReport },
  'snapshot.save': {
    params: z.strictObject({ skipUnchanged: z.boolean(), wait: z.boolean().optional() }),
    result: saveResult,
  },
  'snapshot.copy': { params: noFields, result: saveResult },
  'snapshot.list': { params: noFields, result: snapshotList },
  'snapshot.verify': {
    params: z.strictObject({ ids: z.union([z.literal('all'), z.array(anyId).min(1).max(1000)]) }),
    result: verifyResult,
  },
  'snapshot.import': { params: z.strictObject({ path: absolutePath }), result: saveResult },
  'snapshot.export': {
    /** Sends the file in `data` lines. The result means that its SHA-256 was right. */
    params: z.strictObject({ id: anyId }),
    result: z.object({
      id: snapshotId,
      sha256: sha256Hex,
      sizeBytes,
      disputed: z.string().exactOptional(),
      /** The number of included files, which an export lacks. */
      includedFiles: z.int().exactOptional(),
    }),
  },
  'snapshot.delete': {
    params: z.strictObject({
      id: snapshotId,
      force: z.boolean(),
      requestedBy: z.string().max(256).optional(),
    }),
    result: z.object({ id: snapshotId, freedBytes: sizeBytes }),
  },
  ...OFFSITE_METHODS,
  'snapshot.point': POINT_METHOD,
  'history.accept': ACCEPT_HISTORY_METHOD,
  ...CHANGES_METHODS,
  /** Removes the snapshots that no rule keeps. With `dryRun`, only returns the decisions. */
  'snapshot.prune': {
    params: z.strictObject({ dryRun: z.boolean(), requestedBy: z.string().max(256) }),
    result: pruneResult,
  },
  /** Pins a snapshot. Without a reason, removes its pin. */
  'snapshot.pin': {
    params: z.strictObject({
      id: snapshotId,
      reason: snapshotManifest.shape.pin.unwrap().shape.reason.optional(),
      requestedBy: z.string().max(256),
    }),
    result: z.object({ id: snapshotId, pin: snapshotManifest.shape.pin }),
  },
  /** Writes an event of `snapshot restore-keys` to the audit log. */
  'audit.note': { params: restoreKeysNote, result: noFields },
  /** `id`: a snapshot ID, or `latest` for the newest verified snapshot. */
  'snapshot.test-restore': { params: z.strictObject({ id: anyId }), result: testRestoreResult },
  /** `point` is no part of the plan, which hosts of earlier releases must read. */
  'restore.plan': { params: planRequest, result: restorePlan.extend({ point: reachedPoint.optional() }) },
  /** Plans an undo, which returns to the data that a finished restore set aside. */
  'restore.undo.plan': {
    params: z.strictObject({ operation: operationId, without: z.array(agentName).max(64) }),
    result: undoPlan,
  },
  /**
   * Starts a confirmed plan and follows the operation. Each change is a `progress` line. The
   * operation continues if the client disconnects.
   */
  'restore.run': {
    params: z.strictObject({ planHash: planHashBeginning, requestedBy: z.string().max(256) }),
    result: operationView,
  },
  /** Follows a running operation. */
  'restore.watch': { params: z.strictObject({ operation: operationId.optional() }), result: operationView },
  'restore.status': { params: noFields, result: z.object({ operations: z.array(operationView) }) },
  /** Sends a request to the coordinator and follows the operation. */
  'restore.request': {
    params: operatorRequest.extend({ operation: operationId.optional() }),
    result: operationView,
  },
  /**
   * Makes this host the coordinator and follows the operation. `order`: the decision of the
   * operator if no majority is left.
   */
  'restore.takeover': {
    params: z.strictObject({
      operation: operationId.optional(),
      order: takeoverOrder.required({ reason: true }).optional(),
      requestedBy: z.string().max(256),
    }),
    result: operationView,
  },
  /** Like a takeover, but fails if the operation still has a coordinator. */
  'restore.resume': {
    params: z.strictObject({ operation: operationId.optional(), requestedBy: z.string().max(256) }),
    result: operationView,
  },
  /**
   * Releases this host from a restore, a rejoin or a hold. Without `confirmed`, only returns what
   * would happen, and the hash to confirm.
   */
  'restore.release': { params: releaseParams, result: releaseResult },
  /** Removes data that operations set aside. Without `confirmed`, only lists the data. */
  'restore.clean': {
    params: z.strictObject({
      /** The ID of a restore or rejoin. Selects its data, regardless of age. */
      operation: z.string().min(1).max(64).optional(),
      /** Replaces `restore.keepSetAsideDays`. */
      olderThanMs: z.int().nonnegative().optional(),
      /** All paths that the operator confirmed. */
      confirmed: z.array(absolutePath).max(1000).optional(),
      requestedBy: z.string().max(256),
    }),
    result: cleanResult,
  },
  /**
   * Issues a token for one new host, which can then run `lifeboat join ADDRESS TOKEN`.
   *
   * `name`: only this agent can use it. `replaceKey`: it may replace the key of this agent. `orNewHost`: a host
   * with a new name can use it, too.
   */
  'mesh.invite': {
    params: z.strictObject({
      name: agentName.optional(),
      replaceKey: z.boolean(),
      orNewHost: z.boolean().exactOptional(),
      from: joinSources.exactOptional(),
      requestedBy: z.string().max(256),
    }),
    result: z.object({ token: z.string().max(256), address: z.string().max(300), expiresAt: isoTime }),
  },
  /** Ends the trust in the key of an agent whose host left the cluster, on all hosts. */
  'mesh.forget': {
    params: z.strictObject({ name: agentName, requestedBy: z.string().max(256) }),
    result: z.object({ name: agentName }),
  },
  /**
   * Like `mesh.forget`, and also ends the trust in what the agent stored off-site after a time. Without `after`, trusts
   * all of it again. `formerKeys`: only for the keys before its present one; the agent stays a peer.
   */
  'mesh.distrust': {
    params: z.strictObject({
      name: agentName,
      after: isoTime.optional(),
      formerKeys: z.boolean(),
      requestedBy: z.string().max(256),
    }),
    result: z.object({
      name: agentName,
      after: isoTime.optional(),
      /** How the agents know each other. */
      mesh: z.enum(['keys', 'ca', 'secret']),
      /** Whether an agent with this name can still connect. */
      isPeer: z.boolean(),
      /** Whether each other host has the decision. */
      hosts: z
        .array(z.object({ name: agentName, state: z.enum(['stored', 'unreachable', 'outdated', 'differs']) }))
        .max(64),
    }),
  },
  /** Starts etcd on this host. `newCluster`: also without data, although it is unknown whether the host had data. */
  'member.start': {
    params: z.strictObject({ newCluster: z.boolean(), requestedBy: z.string().max(256) }),
    result: z.object({ pid: z.int().optional() }),
  },
  /** Lifts a fence, and ignores all reports about the operation. */
  'member.unfence': {
    params: z.strictObject({ operation: operationId, requestedBy: z.string().max(256) }),
    result: z.object({ operation: operationId, etcdRuns: z.boolean() }),
  },
  /** Plans `member.join`. Returns the existing plan if a join has not ended yet. */
  'member.plan': {
    params: joinRequest,
    result: z.object({ plan: joinPlan, done: z.array(z.string()).optional(), failure: failure.optional() }),
  },
  /** Executes the plan and follows it. The work continues if the client disconnects. */
  'member.join': {
    params: z.strictObject({ planHash: sha256Hex, requestedBy: z.string().max(256) }),
    result: joinResult,
  },
} as const;

export type ControlMethod = keyof typeof CONTROL_METHODS;
export type ControlParams<M extends ControlMethod> = z.infer<(typeof CONTROL_METHODS)[M]['params']>;
export type ControlResult<M extends ControlMethod> = z.infer<(typeof CONTROL_METHODS)[M]['result']>;

/** One line of a response. */
export const controlLine = z.discriminatedUnion('type', [
  z.object({ type: z.literal('progress'), progress }),
  /** The next part of a file, in base64. */
  z.object({ type: z.literal('data'), data: z.string().max(1024 * 1024) }),
  /** The next part of the result: see `partsOf`. The line `result` has the last one. */
  z.object({ type: z.literal('part'), result: z.unknown() }),
  z.object({ type: z.literal('result'), result: z.unknown() }),
  z.object({
    type: z.literal('error'),
    error: failure.extend({ hint: z.string(), details: z.record(z.string(), z.unknown()).optional() }),
  }),
]);
export type ControlLine = z.infer<typeof controlLine>;

/** @throws {AgentError} `USAGE` with the first problems. */
export function parseBody<T>(method: ControlMethod, schema: z.ZodType<T>, body: unknown): T {
  const parsed = schema.safeParse(body);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(
    (issue) => `${['params', ...issue.path.map(String)].join('.')}: ${issue.message}`,
  );
  throw new AgentError('USAGE', `${method}: ${problems.slice(0, 5).join('; ')}`);
}
