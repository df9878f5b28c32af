import { readdir } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { snapDirOf } from '../../etcd/data-directory/paths.ts';
import type { BackupContext } from './backup-context.ts';

// A defragmentation blocks all reads and writes of a member, copies the database to `db.tmp.*`, and then
// waits until no snapshot stream is open (etcd 3.4 to 3.7: backend.go, defrag). A new stream waits for it.

export type DefragmentationContext = Pick<
  BackupContext,
  'settings' | 'isMemberRunning' | 'reportsDefragmentation' | 'clock' | 'log'
>;

interface Sensor {
  /** Returns a name for each defragmentation that may be running, or `undefined` if that is unknown. */
  readonly look: () => Promise<readonly string[] | undefined>;
  readonly intervalMs: number;
}

const DIRECTORY_INTERVAL_MS = 50;
/** etcd needs some milliseconds for its metrics. */
const METRICS_INTERVAL_MS = 1000;
const MAX_ATTEMPTS = 3;
/** The wait for one defragmentation, as a multiple of `stallMs`. */
const MAX_WAIT_STALLS = 10;

/**
 * Runs `work`, which holds a snapshot stream. If a defragmentation begins, aborts the signal of `work`,
 * waits for the end of the defragmentation, and calls `work` again.
 *
 * @param onWaiting - Called regularly during the wait.
 * @throws {AgentError} `SNAPSHOT_STALLED` after three defragmentations, and the errors of `work`.
 */
export async function yieldToDefragmentation<T>(
  context: DefragmentationContext,
  { signal, onWaiting }: { readonly signal: AbortSignal; readonly onWaiting?: () => void },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { clock, settings, log } = context;
  const sensor = await chooseSensor(context, signal);
  for (let attempt = 1; ; attempt += 1) {
    const ended = await untilDefragmentation(context, { sensor, signal }, work);
    if ('result' in ended) return ended.result;
    if (attempt === MAX_ATTEMPTS) {
      const found = `etcd began a defragmentation during each of ${MAX_ATTEMPTS} attempts, and the snapshot gave way`;
      throw new AgentError('SNAPSHOT_STALLED', found);
    }
    log.info({ attempt }, 'closed the snapshot stream, because a defragmentation waits for it');
    const untilMs = clock.now() + MAX_WAIT_STALLS * settings.stallMs;
    do {
      onWaiting?.();
      await clock.sleep(sensor.intervalMs, signal);
    } while (clock.now() < untilMs && (await sensor.look())?.includes(ended.begun) === true);
  }
}

/** Prefers etcd's directory, which costs etcd nothing. */
async function chooseSensor(context: DefragmentationContext, signal: AbortSignal): Promise<Sensor> {
  const lookInDirectory = async (): Promise<string[] | undefined> => {
    const names = await readdir(snapDirOf(context.settings.dataDir)).catch(() => undefined);
    return names?.filter((name) => name.startsWith('db.tmp'));
  };
  const isOfMember =
    (await lookInDirectory()) !== undefined && (await context.isMemberRunning().catch(() => false));
  if (isOfMember) return { look: lookInDirectory, intervalMs: DIRECTORY_INTERVAL_MS };
  const look = async (): Promise<string[] | undefined> => {
    const isRunning = await context.reportsDefragmentation(signal).catch(() => undefined);
    if (isRunning === undefined) return undefined;
    return isRunning ? ['reported'] : [];
  };
  return { look, intervalMs: METRICS_INTERVAL_MS };
}

async function untilDefragmentation<T>(
  { clock }: DefragmentationContext,
  { sensor, signal }: { readonly sensor: Sensor; readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<{ readonly result: T } | { readonly begun: string }> {
  // One that runs now does not wait for our stream. A failed one can also have left its file.
  let known = (await sensor.look()) ?? [];
  const ended = new AbortController();
  const yielding = new AbortController();
  const found: string[] = [];
  const watch = async (): Promise<void> => {
    while (found.length === 0) {
      await clock.sleep(sensor.intervalMs, ended.signal);
      const running = (await sensor.look()) ?? known;
      found.push(...running.filter((name) => !known.includes(name)));
      known = running;
    }
    yielding.abort(new AgentError('CANCELLED', 'a defragmentation waits for the snapshot stream'));
  };
  // Rejects when the work has ended.
  watch().catch(() => undefined);
  try {
    return { result: await work(AbortSignal.any([signal, yielding.signal])) };
  } catch (error) {
    const [begun] = found;
    if (begun === undefined || signal.aborted) throw error;
    return { begun };
  } finally {
    ended.abort();
  }
}
