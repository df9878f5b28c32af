import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { isRestoredBase } from '../../../src/backup/catalog/ranking/base-index.ts';
import { asAgentError } from '../../../src/base/errors/agent-error.ts';
import { callAgent } from '../../../src/cli/control-client.ts';
import type { ReachedPoint, WantedPoint } from '../../../src/formats/log/point.ts';
import type { ControlMethod, ControlParams, ControlResult } from '../../../src/formats/methods/control.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { isPointSnapshot } from '../../../src/formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { etcdBinary } from '../../support/etcd/etcd-binaries.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { until } from '../../support/until.ts';
import { type, type Run } from '../terminal.ts';
import type { Bucket } from './log-site.ts';
import { readSnapshot } from './read-snapshot.ts';
import { readState } from './read-state.ts';
import { SHORT_TTL_SECONDS, type State, type WriteRecord } from './write-record.ts';

/** A time has the unit of `Date.now()`. */
export type Point = { readonly revision: number } | { readonly timeMs: number } | 'now';

export interface Refusal {
  readonly code: string;
  readonly message: string;
}

export interface Fetched {
  readonly manifest: SnapshotManifest;
  readonly path: string;
  /** The recommended commands. */
  readonly next?: readonly string[];
}

/** What real etcd showed on the data of a point. */
export interface Seen {
  /** With the revision that the product stated. */
  readonly state: State;
  readonly mayHaveExpired: boolean;
  /** Set if etcd had another revision than the product stated. */
  readonly otherRevision?: number;
  /** Whether a password was hashed with another cost than the members have. */
  readonly hasOtherCost?: boolean;
  /** What the product said about the point. */
  readonly reached?: ReachedPoint;
}

interface SeeOptions {
  /** The agent gets its secret key. */
  readonly bucket?: Bucket | undefined;
  readonly history?: string | undefined;
  /** The etcd that reads the point. */
  readonly judge?: string;
}

/** Agents give no time to entries that they find later than this. */
const MOST_SECONDS_BEFORE_TIME = 5;

const MOST_RETRIES = 30;
/** Longer than the limits of the product. */
const CALL_TIMEOUT_MS = 300_000;

export function optionOf(point: Point): string {
  if (point === 'now') return '--at now';
  return 'revision' in point
    ? `--revision ${point.revision}`
    : `--at ${new Date(point.timeMs).toISOString()}`;
}

/** Types a command with `-o json`, and returns its last line. The transcript gets only errors. */
async function ask<T extends object>(run: Run, host: LabHost, words: string): Promise<T | Refusal> {
  run.note(`${host.name}# lifeboat ${words}`);
  const { stdout, output, exitCode } = await type(
    { ...run, note: () => undefined },
    host,
    `lifeboat -o json ${words}`,
  );
  const line = stdout.trim().split('\n').at(-1) ?? '';
  const answer = (line.startsWith('{') ? JSON.parse(line) : {}) as T & { error?: Refusal };
  if (exitCode === 0) return answer;
  const { code, message } = answer.error ?? { code: `exit status ${exitCode}`, message: output };
  run.note(`  | ${code}: ${message}`);
  return { code, message };
}

export function isRefusal(answer: object): answer is Refusal {
  return 'code' in answer;
}

async function mustAsk<T extends object>(run: Run, host: LabHost, words: string): Promise<T> {
  let answer = await ask<T>(run, host, words);
  // An agent takes and stores a base by itself after its start, a gap or a restore.
  const isBusy = (): boolean => isRefusal(answer) && answer.code === 'SNAPSHOT_RUNNING';
  for (let count = 0; count < MOST_RETRIES && isBusy(); count += 1) answer = await ask<T>(run, host, words);
  if (isRefusal(answer))
    throw new Error(`\`lifeboat ${words}\` failed with ${answer.code}: ${answer.message}`);
  return answer;
}

/** Takes a snapshot from which a replay can begin, and stores it in the bucket if there is one. */
export async function saveBase(run: Run, host: LabHost, bucket?: Bucket): Promise<SnapshotManifest> {
  // The agent connects to an etcd that has just started only after a pause.
  await until(
    `an answer of etcd on ${host.name}`,
    async () => (await run.site.lab.ask(host, 'status', {})).etcd.revision !== undefined,
  );
  run.note(`${host.name}# lifeboat snapshot save`);
  const { manifest } = await call(host, 'snapshot.save', { skipUnchanged: false });
  if (manifest === undefined) throw new Error(`${host.name} took no snapshot`);
  if (bucket !== undefined) await call(host, 'snapshot.push', { id: manifest.id });
  return manifest;
}

/** Costs much less than a command. Waits while the agent takes or stores a base by itself. */
async function call<M extends ControlMethod>(
  { socket }: LabHost,
  method: M,
  params: ControlParams<M>,
): Promise<ControlResult<M>> {
  const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
  for (;;) {
    try {
      return await callAgent({ socketPath: socket, method, params, signal });
    } catch (error) {
      if (asAgentError(error).code !== 'SNAPSHOT_RUNNING') throw error;
    }
    await sleep(300);
  }
}

/** Waits until the pieces of a host reach the present time. Returns that time. */
export async function untilFollowed({ site }: Run, host: LabHost): Promise<number> {
  const nowMs = Date.now();
  await until(`the log of ${host.name} reaches the present`, async () => {
    const { log } = await site.lab.ask(host, 'status', {});
    return Date.parse(log?.covered?.at(-1)?.to ?? '') >= nowMs;
  });
  return nowMs;
}

export async function fetchPoint(
  run: Run,
  host: LabHost,
  point: Point,
  bucket?: Bucket,
): Promise<Fetched | Refusal> {
  const key = bucket === undefined ? '' : ` --identity-file ${bucket.identityFile}`;
  return await ask<Fetched>(run, host, `snapshot fetch ${optionOf(point)}${key}`);
}

/** Fetches a point, and reads it with etcd's own programs. Removes its snapshot, so that it is no base for the next. */
export async function seePoint(
  run: Run,
  host: LabHost,
  point: Point,
  { bucket, history, judge }: SeeOptions = {},
): Promise<Seen | Refusal> {
  const named = history === undefined ? '' : ` --history ${history}`;
  run.note(
    `${host.name}# lifeboat snapshot fetch ${optionOf(point)}${named}${bucket === undefined ? '' : ' (with the key)'}`,
  );
  const identities = bucket === undefined ? [] : [await readFile(bucket.identityFile, 'utf8')];
  const fetched = await call(host, 'snapshot.point', { point: wantedOf(point, history), identities }).catch(
    (error: unknown): Refusal => asAgentError(error),
  );
  if (isRefusal(fetched)) {
    const { code, message } = fetched;
    run.note(`  | ${code}: ${message}`);
    return { code, message };
  }
  const { manifest, point: reached } = fetched;
  run.note(`  | ${JSON.stringify(reached)}`);
  const seen = await seeSnapshot(fetched, judge);
  if (isPointSnapshot(manifest) && !isRestoredBase(manifest))
    await call(host, 'snapshot.delete', { id: manifest.id, force: true });
  return { ...seen, reached };
}

function wantedOf(point: Point, history: string | undefined): WantedPoint {
  if (point === 'now') return { by: 'now', history };
  return 'revision' in point ? { by: 'revision', ...point, history } : { by: 'time', atMs: point.timeMs };
}

export async function seeSnapshot(
  { manifest: { revision, hasTrailer }, path }: Fetched,
  etcd = etcdBinary('etcd'),
): Promise<Seen> {
  const startedMs = performance.now();
  const state = await readSnapshot(etcd, path, hasTrailer);
  const mayHaveExpired = performance.now() - startedMs >= SHORT_TTL_SECONDS * 1000;
  const isRight = state.revision === revision || (mayHaveExpired && state.revision > revision);
  return {
    state: { ...state, revision },
    mayHaveExpired,
    hasOtherCost: /\$2a\$(?!04)\d\d\$/.test(await readFile(path, 'latin1')),
    ...(isRight ? {} : { otherRevision: state.revision }),
  };
}

/** Plans and runs a restore or an undo on the hosts. Returns the plan. */
export async function restoreWith(run: Run, host: LabHost, options: string): Promise<RestorePlan> {
  const plan = await mustAsk<RestorePlan>(run, host, `restore plan ${options}`);
  await mustAsk(run, host, `restore run --confirm ${plan.hash.slice(0, 8)}`);
  run.site.client.gateway.forgetTokens();
  await run.site.settle();
  return plan;
}

/** Reads a member that was restored to a revision. Its own revision is a step higher. */
export async function seeMember({ site }: Run, { clientUrl }: LabHost, revision: number): Promise<Seen> {
  return { state: { ...(await readState(site.client.gateway, clientUrl)), revision }, mayHaveExpired: true };
}

/** Returns all that is wrong with the answer for a point. Pure. */
export function faultsOf(record: WriteRecord, point: Point, seen: Seen | Refusal): string[] {
  const faults = isRefusal(seen)
    ? [`refused with ${seen.code}: ${seen.message}`]
    : [
        ...(seen.otherRevision === undefined ? [] : [`etcd has revision ${seen.otherRevision}`]),
        ...(seen.hasOtherCost === true ? ['a password has another bcrypt cost'] : []),
        ...faultsOfChoice(record, point, seen.state.revision),
        ...faultsOfUnplaced(record, point, seen),
        ...record.differences(seen.state, seen.mayHaveExpired),
      ].map((fault) => `at revision ${seen.state.revision}: ${fault}`);
  return faults.map((fault) => `${optionOf(point)}: ${fault}`);
}

/** A time lacks no write that was acknowledged before it, except those that the answer admits. */
function faultsOfUnplaced({ acknowledged }: WriteRecord, point: Point, { state, reached }: Seen): string[] {
  if (point === 'now' || 'revision' in point || reached === undefined) return [];
  const { writes = 0, revision: highest = Infinity } = reached.unplaced ?? {};
  const lacking = acknowledged
    .filter(({ revision, answeredMs }) => revision > state.revision && answeredMs < point.timeMs)
    .map(({ revision }) => revision);
  return lacking.length <= writes && Math.max(...lacking) <= highest
    ? []
    : [
        `it lacks the earlier revisions ${lacking.join()}, but admits ${JSON.stringify(reached.unplaced ?? 'none')}`,
      ];
}

function faultsOfChoice(record: WriteRecord, point: Point, revision: number): string[] {
  if (point === 'now') return [];
  if ('revision' in point) return point.revision === revision ? [] : ['that is another revision'];
  const later = record.writeAfter(revision, point.timeMs);
  if (later !== undefined)
    return [`revision ${later.revision} was sent ${later.sentMs - point.timeMs} ms later`];
  const seconds = record.lossSeconds(revision, point.timeMs);
  return seconds > MOST_SECONDS_BEFORE_TIME ? [`it lacks a write from ${seconds} s earlier`] : [];
}
