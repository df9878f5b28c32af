import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const LOOK_AGAIN_MS = 10;

/** Lets the kernel's high-water mark start again from what the process holds now (proc(5), clear_refs). */
export async function resetPeakRss(pid: number): Promise<void> {
  await writeFile(`/proc/${pid}/clear_refs`, '5');
}

export async function rssMib(pid: number): Promise<number> {
  return await statusMib(pid, 'VmRSS');
}

/** The most that the process ever held in memory at once, since the last reset. */
export async function peakRssMib(pid: number): Promise<number> {
  return await statusMib(pid, 'VmHWM');
}

/** The same of a process that ends by itself: the mark disappears with it, so it is looked at again and again until then. */
export async function peakRssOfRun(pid: number, run: PromiseLike<unknown>): Promise<number> {
  return await peakDuring(run, () => peakRssMib(pid));
}

/** The most anonymous memory of any child process, apart from one. The kernel keeps no mark for it. */
export async function peakAnonymousOfChildren(
  { parentPid, exceptPid }: { readonly parentPid: number; readonly exceptPid: number },
  run: PromiseLike<unknown>,
): Promise<number> {
  return await peakDuring(run, async () => {
    const children = await readFile(`/proc/${parentPid}/task/${parentPid}/children`, 'utf8');
    const pids = (children.match(/\d+/g) ?? []).map(Number).filter((pid) => pid !== exceptPid);
    return Math.max(0, ...(await Promise.all(pids.map((pid) => statusMib(pid, 'RssAnon')))));
  });
}

async function statusMib(pid: number, field: string): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  const [, kib] = new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status) ?? [];
  if (kib === undefined) throw new Error(`/proc/${pid}/status has no ${field}`);
  return Number(kib) / 1024;
}

async function peakDuring(run: PromiseLike<unknown>, readMib: () => Promise<number>): Promise<number> {
  const over = new AbortController();
  const ended = Promise.resolve(run).finally(() => {
    over.abort();
  });
  let peakMib = 0;
  const looking = (async () => {
    while (!over.signal.aborted) {
      peakMib = Math.max(peakMib, await readMib().catch(() => 0));
      await sleep(LOOK_AGAIN_MS);
    }
  })();
  await ended;
  await looking;
  return peakMib;
}
