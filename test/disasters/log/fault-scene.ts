import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished } from 'vitest';
import { RUNS_ALL } from '../../support/all-cases.ts';
import { LIFEBOAT, type LabHost } from '../../support/lab-cluster.ts';
import { until } from '../../support/until.ts';
import { base64 } from '../gateway.ts';
import { cleanUp } from '../play.ts';
import type { Run } from '../terminal.ts';
import { agentsOf, openBucket, openLogSite, openShare, type Bucket, type Stage } from './log-site.ts';
import { faultsOf, isRefusal, saveBase, seePoint, type Point, type Refusal, type Seen } from './points.ts';
import { Writers } from './writers.ts';

/** etcd then soon forgets old entries, and removes old segments. */
const SHORT_LOG_FLAGS = ['--snapshot-count', '100', '--max-wals', '1'];
const GAP_CODES = /^(LOG_GAP|LOG_DAMAGED|POINT_UNAVAILABLE)$/;
const UPLOAD_WITHIN_MS = 120_000;
/** A question that comes before the upload costs a second of CPU time. */
const ASK_EVERY_MS = 2000;

/** Asks for a point in one place. */
export type Place = (point: Point) => Promise<Seen | Refusal>;

/** A cluster with a bucket, and a new host that has only its recovery kit. */
export interface FaultScene {
  readonly run: Run;
  readonly bucket: Bucket;
  readonly inBucket: Place;
  /** Without the secret key, so only the hosts can answer. */
  readonly onHost: (host: LabHost) => Place;
}

/** The agents list the crash points that they pass in this file. */
export function crashListOf({ directory }: LabHost): string {
  return join(directory, 'crash-points');
}

/** Opens a scene for the tests of a suite. Each test calls the result, and begins with a new record and a new base. */
export function shareScene(members: 1 | 3): () => Promise<FaultScene & { readonly writers: Writers }> {
  const transcript: string[] = [];
  const note = (text: string): void => {
    transcript.push(`${new Date().toISOString()} ${text}`);
  };
  const stage: Stage = { program: LIFEBOAT, cleanups: [], violations: [], ends: [], note };
  let scene: FaultScene;
  beforeAll(async () => {
    scene = await openScene(stage, members);
  });
  afterAll(() => cleanUp(stage.cleanups));
  return async () => {
    transcript.length = 0;
    onTestFailed(() => {
      process.stderr.write(`${transcript.join('\n')}\n`);
    });
    const writers = await beginRecord(scene);
    onTestFinished(() => writers[Symbol.asyncDispose]());
    return { ...scene, writers };
  };
}

async function openScene(stage: Stage, members: 1 | 3): Promise<FaultScene> {
  const bucket = await (members === 1 || RUNS_ALL ? openBucket(stage) : openShare(stage));
  const run = await openLogSite(stage, {
    members,
    login: 'none',
    bucket,
    etcdFlags: SHORT_LOG_FLAGS,
    launcher: (host) => ['env', `LIFEBOAT_CRASH_LIST=${crashListOf(host)}`],
  });
  // The cluster owns the store before the other host sees it.
  await saveBase(run, run.site.lab.host(0), bucket);
  const formerAgents = await agentsOf(run.site.lab.host(0));
  const reader = await openLogSite(stage, { members: 1, login: 'none', bucket, formerAgents });
  return {
    run,
    bucket,
    inBucket: (point) => seePoint(reader, reader.site.lab.host(0), point, { bucket }),
    onHost: (host) => (point) => seePoint(run, host, point),
  };
}

/** The caller disposes of the result. */
async function beginRecord({ run, bucket }: FaultScene): Promise<Writers> {
  const writers = await Writers.open(run.site, run.site.client.nextId(), RUNS_ALL ? {} : { clients: 4 });
  await writers.write(20);
  await saveBase(run, run.site.lab.host(0), bucket);
  return writers;
}

export async function expectEqual({ record }: Writers, place: Place, point: Point): Promise<void> {
  expect(faultsOf(record, point, await place(point))).toEqual([]);
}

/** For the bucket, which gets each write a moment later. A wrong state fails at once. */
export async function expectEqualSoon({ record }: Writers, place: Place, point: Point): Promise<void> {
  const ask = (): ReturnType<Place> => sleep(ASK_EVERY_MS).then(() => place(point));
  let seen = await ask();
  const hasArrived = async (): Promise<boolean> => !isRefusal(seen) || !isRefusal((seen = await ask()));
  await until('the point', hasArrived, UPLOAD_WITHIN_MS).catch(() => undefined);
  expect(faultsOf(record, point, seen)).toEqual([]);
}

/** Returns the message. */
export async function expectGap(place: Place, point: Point): Promise<string> {
  const seen = await place(point);
  const { code, message } = isRefusal(seen) ? seen : { code: 'none', message: `got ${seen.state.revision}` };
  expect({ code, message }).toEqual({ code: expect.stringMatching(GAP_CODES) as string, message });
  return message;
}

export async function expectEqualOrGap(writers: Writers, place: Place, point: Point): Promise<void> {
  const seen = await place(point);
  await writers.catchUp();
  if (!isRefusal(seen) || !GAP_CODES.test(seen.code))
    expect(faultsOf(writers.record, point, seen)).toEqual([]);
}

/** Adds entries to etcd's log that change nothing. */
export async function padLog({ site }: Run, count: number, sizeBytes: number): Promise<void> {
  const key = base64('/padding');
  const body = {
    compare: [{ key, target: 'VERSION', result: 'GREATER', version: 0 }],
    success: [{ request_put: { key, value: base64('p'.repeat(sizeBytes)) } }],
  };
  let left = count;
  const client = async (): Promise<void> => {
    while ((left -= 1) >= 0) await site.client.ask('kv/txn', body);
  };
  await Promise.all(Array.from({ length: sizeBytes > 1000 ? 2 : 32 }, client));
}

/** Afterwards, no new snapshot has the earlier revisions: only the log can give them. */
export async function compactAll({ site }: Run, writers: Writers): Promise<void> {
  await site.client.ask('kv/compaction', { revision: await writers.write(20) }, /has been compacted/);
}
