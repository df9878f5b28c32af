import { readFile } from 'node:fs/promises';
import type { RestorePlan } from '../../../src/formats/restore-plan.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot-manifest.ts';
import { startRestored } from '../../support/etcd/restore-snapshot.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { until } from '../../support/until.ts';
import { Gateway, ROOT_PASSWORD } from '../gateway.ts';
import { type, type Run } from '../terminal.ts';
import type { Bucket } from './log-site.ts';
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
}

/** Agents give no time to entries that they find later than this. */
const MOST_SECONDS_BEFORE_TIME = 5;

const MOST_RETRIES = 30;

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
  const { manifest } = await mustAsk<Fetched>(run, host, 'snapshot save');
  if (bucket !== undefined) await mustAsk(run, host, `snapshot push ${manifest.id}`);
  return manifest;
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
  bucket?: Bucket,
): Promise<Seen | Refusal> {
  const { snapshots } = await run.site.lab.ask(host, 'snapshot.list', {});
  const fetched = await fetchPoint(run, host, point, bucket);
  if (isRefusal(fetched)) return fetched;
  const { id } = fetched.manifest;
  const seen = await seeSnapshot(fetched);
  run.note(`  | ${id}: ${seen.state.keys.size} keys, ${seen.state.names.size} leases and users`);
  if (!JSON.stringify(snapshots).includes(id))
    await run.site.lab.ask(host, 'snapshot.delete', { id, force: true });
  return seen;
}

export async function seeSnapshot({
  manifest: { revision, hasTrailer, authEnabled },
  path,
}: Fetched): Promise<Seen> {
  const startedMs = performance.now();
  const ctlFlags = authEnabled === true ? ['--user', `root:${ROOT_PASSWORD}`] : [];
  await using etcd = await startRestored(path, { skipHashCheck: !hasTrailer, ctlFlags });
  const state = await readState(new Gateway(undefined), etcd.endpoint);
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
        ...record.differences(seen.state, seen.mayHaveExpired),
      ].map((fault) => `at revision ${seen.state.revision}: ${fault}`);
  return faults.map((fault) => `${optionOf(point)}: ${fault}`);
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
