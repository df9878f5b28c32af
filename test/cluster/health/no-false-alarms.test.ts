import { readdir, readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { levelOf } from '../../../src/agent/page/level.ts';
import { clusterStatusText } from '../../../src/cli/host/cluster-status.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import { makeRecipients } from '../../support/age-recipients.ts';
import { RUNS_ALL } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { joinThrough, loseDisk, openKeyedScene, startCluster } from '../recovery/keyed-scene.ts';
import { PATIENT, plan, planUndo, putKeys, run, save, threeOf, type Scene } from '../restore-scene.ts';

const POLL_MS = 1000;
const NO_QUORUM = /no quorum:|without quorum|unknown whether/;

/** Reads `status --all` each second, and notes each line that is false or orders something needless. */
class Watcher implements AsyncDisposable {
  readonly faults = new Set<string>();
  readonly seen = new Set<string>();
  step = '';
  /** The orders that the present step needs. */
  needed = /^$/;
  host: LabHost;
  #isGreen = false;
  #reads = 0;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor({ lab }: Scene) {
    this.host = lab.host(0);
    this.#running = this.#watch(lab);
  }

  /** Waits for a green status that was asked for after this call. */
  async untilGreen(): Promise<void> {
    const before = this.#reads + 1;
    await expect
      .poll(() => this.#reads > before && this.#isGreen, { ...PATIENT, timeout: 150_000 })
      .toBe(true);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #watch(lab: Scene['lab']): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const { step, needed } = this;
      // The agent itself is away during its reload.
      const status = await lab.ask(this.host, 'cluster.status', {}).catch(() => undefined);
      const lines = status === undefined ? [] : clusterStatusText(status, plain);
      for (const text of status?.inProgress ?? []) this.seen.add(text);
      const faults = lines.filter((line) => isFault(line) && !needed.test(line) && !this.needed.test(line));
      if (faults.length > 0) this.faults.add(`${step}: ${faults.join(' ')}`.replaceAll(/\d+/g, 'N'));
      this.#isGreen = status !== undefined && levelOf(status) === 'ok';
      this.#reads += 1;
      await sleep(POLL_MS);
    }
  }
}

/** A majority serves all the time, except in a restore, and no write waits a minute for its upload. */
function isFault(line: string): boolean {
  if (line.includes('follow the restore') || line.includes('restore watch')) return false;
  return /^! |^ {2}- |→|all data would be lost|the last \d+m/.test(line) || NO_QUORUM.test(line);
}

async function addStore({ lab }: Scene, host: LabHost, offsite: object): Promise<void> {
  const config = parseDocument(await readFile(host.configFile, 'utf8'));
  config.setIn(['snapshots', 'offsite'], offsite);
  await writeFile(host.configFile, config.toString());
  if (host.name === 'h4') return;
  process.kill(lab.agentPid(host), 'SIGHUP');
  const hasStore = async (): Promise<boolean> => (await lab.ask(host, 'status', {})).offsite !== undefined;
  await expect.poll(() => hasStore().catch(() => false), PATIENT).toBe(true);
}

test('`status --all` raises no false alarm through a new store and a restore, and in the matrix an undo, a new member and restarts', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const { recipients } = await makeRecipients();
  await using scene = await openKeyedScene({
    hosts: 4,
    initialCluster: ({ name }) => (name === 'h4' ? [1, 2, 4] : undefined),
    overrides: () => ({ snapshots: { log: { everySeconds: 1 } } }),
  });
  const { lab } = scene;
  const [[h1, h2, h3], h4] = [threeOf(scene), lab.host(3)];
  await startCluster(scene);
  await save(scene, h1);
  const offsite = { directory: { path: store.path }, encryptTo: [recipients.classic] };
  await addStore(scene, h1, offsite);
  await using watcher = new Watcher(scene);

  watcher.step = 'a new store';
  for (const host of [h2, h3, h4]) await addStore(scene, host, offsite);
  await watcher.untilGreen();
  expect((await readdir(store.path, { recursive: true })).join()).toContain('manifest.json');

  watcher.step = 'a restore';
  const { view } = await run(scene, h1, await plan(scene, h1, '--discard-current'));
  await putKeys(h1, 1, 'restored-');
  await watcher.untilGreen();
  expect([...watcher.faults]).toEqual([]);
  expect([...watcher.seen].join()).toContain('updating the off-site store');
  if (!RUNS_ALL) return;

  watcher.step = 'an undo';
  expect((await run(scene, h1, await planUndo(scene, h1, view.operation))).exitCode).toBe(0);
  await putKeys(h1, 1, 'undone-');
  await watcher.untilGreen();

  [watcher.step, watcher.needed] = ['a lost host', /bring h3 back|member m3 is dead|member replace m3/];
  await loseDisk(scene, h3);
  await joinThrough(scene, h1, h4);
  const replacing = lab.json(h4, 'member', 'replace', 'm3', '--yes');
  await expect
    .poll(async () => (await lab.ask(h4, 'status', {})).fence?.state, { ...PATIENT, interval: 50 })
    .toBe('rejoining');
  [watcher.step, watcher.needed] = ['its replacement', /^$/];
  await replacing;
  await watcher.untilGreen();

  watcher.step = 'a rolling restart';
  for (const host of [h2, h4, h1]) {
    watcher.host = host === h1 ? h2 : h1;
    const pid = await lab.etcdPid(host);
    process.kill(pid, 'SIGTERM');
    await expect.poll(async () => [0, pid].includes(await lab.etcdPid(host)), PATIENT).toBe(false);
    await watcher.untilGreen();
  }

  expect([...watcher.faults]).toEqual([]);
}, 600_000);
