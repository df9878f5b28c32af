import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LineageRecord } from '../../../../src/formats/cluster/generation.ts';
import { historyIdOf } from '../../../../src/formats/cluster/history.ts';
import type { SeededRandom } from '../../../simulation/seeded-random.ts';
import type { LabHost } from '../../../support/lab-cluster.ts';
import { until } from '../../../support/until.ts';
import type { Site } from '../../site.ts';
import type { Run } from '../../terminal.ts';
import type { Bucket } from '../log-site.ts';
import { Outages } from '../outages.ts';
import type { Release } from '../releases.ts';
import { Writers } from '../writers.ts';
import type { HostClock } from './host-clock.ts';
import type { SlowLinks } from './slow-links.ts';
import { EMPTY_TALLY, type Tally } from './tally.ts';

const LONGEST_STRETCH_MS = 30_000;
/** What an agent has not done by then, it will not do, also on an overloaded machine. */
const PATIENCE_MS = 120_000;
const POLL_MS = 600;
/** Several looks at the log, and a comparison of its ends. */
const QUIET_MS = 6000;

/** One history of the cluster, as its clients saw it. */
export interface Era {
  readonly writers: Writers;
  readonly outages: Outages;
  readonly fromMs: number;
  /** The product's name for it, since it has ended. */
  id?: string;
  hasOrigin?: boolean;
  /** The hosts were put back, so only the store has all of it. */
  isOnlyInStore?: boolean;
}

/** A point to ask for at the end. */
export interface Aim {
  readonly by: 'time' | 'revision' | 'now';
  readonly era: Era;
  /** The real time of the point. */
  readonly atMs: number;
  readonly revision: number;
  /** The store has the marks of this host for it. */
  readonly uploader: string;
  /** The host that is most likely to get it wrong. */
  readonly host?: LabHost;
}

export interface StoryParts {
  readonly run: Run;
  readonly bucket: Bucket;
  readonly random: SeededRandom;
  readonly clocks: ReadonlyMap<string, HostClock>;
  readonly links: SlowLinks;
  readonly hasLogin: boolean;
}

/** What happened in a run: its histories, its disturbed stretches, and the points to ask for. */
export class Story implements AsyncDisposable {
  readonly parts: StoryParts;
  readonly site: Site;
  readonly eras: Era[] = [];
  readonly aims: Aim[] = [];
  readonly stretches: { readonly fromMs: number; readonly toMs: number }[] = [];
  readonly tally: Tally = { ...EMPTY_TALLY };
  release: Release;
  newestRelease: Release;
  /** Whether a history has ended, and the operator has not accepted the present one. */
  isUndecided = false;
  /** Whether the clients pause after each fault. */
  isQuiet = false;
  /** The host whose member has skipped writes. */
  wrongMember: LabHost | undefined;
  /** The hosts that were seen to upload the log. */
  readonly uploaders = new Set<string>();
  #uploader = '';

  constructor(parts: StoryParts, release: Release) {
    this.parts = parts;
    this.site = parts.run.site;
    this.release = release;
    this.newestRelease = release;
  }

  get era(): Era {
    const era = this.eras.at(-1);
    if (era === undefined) throw new Error('no history has begun');
    return era;
  }

  /** A host whose member serves. */
  get host(): LabHost {
    return this.site.connected()[0] ?? this.site.lab.host(0);
  }

  clockOf(name: string): HostClock {
    const clock = this.parts.clocks.get(name);
    if (clock === undefined) throw new Error(`no host has the name "${name}"`);
    return clock;
  }

  async beginEra(fromMs: number): Promise<void> {
    const writers = await Writers.open(this.site, this.parts.random.below(1e9), {
      clients: 3,
      hasShortLeases: false,
    });
    this.eras.push({ writers, outages: new Outages(this.site), fromMs });
  }

  async endEra(): Promise<void> {
    await this.era.writers.catchUp();
    await this[Symbol.asyncDispose]();
    const text = await readFile(join(this.host.directory, 'state', 'lineage.json'), 'utf8');
    const { present } = (JSON.parse(text) as LineageRecord).histories ?? {};
    this.era.id = historyIdOf(present ?? {});
    this.era.hasOrigin = present?.origin !== undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.eras.at(-1)?.writers[Symbol.asyncDispose]();
    await this.eras.at(-1)?.outages[Symbol.asyncDispose]();
  }

  /** Returns the present moment as a point. */
  here(by: Aim['by'] = this.parts.random.pick(['time', 'revision'] as const)): Aim {
    const { era } = this;
    const { revision } = era.writers.record;
    return { by, era, atMs: Date.now(), revision, uploader: this.#uploader };
  }

  /** Writes for a moment, and aims at a point among the first writes. */
  async writeAndAim({ by, host }: Partial<Pick<Aim, 'by' | 'host'>> = {}): Promise<void> {
    const { writers } = this.era;
    await writers.during(async () => {
      await writers.untilWritten(1 + this.parts.random.below(10));
      await writers.catchUp();
      this.aims.push({ ...this.here(by), ...(host && { host }) });
      await writers.untilWritten(10);
    });
  }

  async writeFor(ms: number): Promise<void> {
    await this.era.writers.during(() => sleep(ms), 'slow');
  }

  /** Lets no client write for a while. A time in that pause is a point. */
  async rest(host?: LabHost): Promise<void> {
    await sleep(QUIET_MS);
    if (host === undefined) this.aims.push(this.here('time'));
    await this.countFalseAlarms(host === undefined ? [] : [host]);
  }

  /** Looks at the host of the clients, and at some others. */
  async countFalseAlarms(others: readonly LabHost[] = []): Promise<void> {
    const isJustified: Record<string, boolean> = {
      'history-ended': this.isUndecided,
      'members-disagree': this.wrongMember !== undefined,
      fork: false,
      'two-clusters': false,
    };
    for (const host of new Set([this.host, ...others])) {
      const { problems = [] } = await this.site.lab.ask(host, 'status', {});
      for (const { id, found } of problems.filter((each) => isJustified[each.id] === false)) {
        this.tally.falseAlarms += 1;
        this.violate(`FALSE ALARM on ${host.name}: ${id}: ${found}`);
      }
    }
  }

  /** Waits for something that the agents must do by themselves. If they do not, that is a violation. */
  async expect(what: string, check: () => Promise<boolean>): Promise<void> {
    const unhurried = (): Promise<boolean> => sleep(POLL_MS).then(check);
    await until(what, unhurried, PATIENCE_MS).catch((error: unknown) => {
      this.violate(`the agents did not get to this: ${what}`);
      throw error;
    });
  }

  violate(message: string): void {
    this.parts.run.violations.push({ check: 8, message });
  }

  /** No client may write meanwhile. */
  async untilStored(): Promise<void> {
    await this.era.writers.catchUp();
    await this.expect('the store has all writes', async () => {
      const { atRisk, log } = await this.site.lab.ask(this.host, 'status', {});
      this.#uploader = log?.uploader ?? this.#uploader;
      return atRisk?.what === 'nothing' && log?.uploader !== undefined && log.storeLacksBase === false;
    });
    this.uploaders.add(this.#uploader);
  }

  /** Injects a fault, and waits until the store has a base after it. The stretch ends when a host had that base. */
  async disturb(inject: () => Promise<void>): Promise<void> {
    const before = await this.#storedNames();
    // A machine that is put back continues its snapshots, so one that the store lacks is a new base for it.
    const earlier = new Set(
      (await this.#snapshotIds()).filter((id) => this.era.isOnlyInStore !== true || before.includes(id)),
    );
    const fromMs = Date.now();
    await inject();
    const foundMs = new Map<string, number>();
    let baseMs = Infinity;
    const hasBase = async (): Promise<boolean> => {
      for (const id of await this.#snapshotIds())
        if (!earlier.has(id) && !foundMs.has(id)) foundMs.set(id, Date.now());
      const stored = await this.#storedNames();
      baseMs = [...foundMs].find(([id]) => stored.includes(id))?.[1] ?? Infinity;
      return baseMs < Infinity;
    };
    const untilBase = (): Promise<void> => this.expect('a new base in the store', hasBase);
    const isBusy = this.parts.random.chance(0.3) && !this.isQuiet;
    await (isBusy ? this.era.writers.during(untilBase, 'slow') : untilBase());
    // Another host can have taken over the uploads.
    if (this.site.lab.hosts.length > 1) await this.untilStored();
    this.parts.run.note(`a base came ${((baseMs - fromMs) / 1000).toFixed(1)} s after the fault`);
    this.tally.lateBases += Number(baseMs - fromMs > LONGEST_STRETCH_MS);
    const toMs = Math.min(baseMs, fromMs + LONGEST_STRETCH_MS);
    this.stretches.push({ fromMs, toMs });
    this.tally.disturbedMs += toMs - fromMs;
    if (this.isQuiet) await this.rest();
  }

  async #storedNames(): Promise<string> {
    return (await readdir(this.parts.bucket.directory, { recursive: true })).join();
  }

  async #snapshotIds(): Promise<string[]> {
    const { lab } = this.site;
    const lists = await Promise.all(lab.hosts.map((host) => lab.ask(host, 'snapshot.list', {})));
    return lists.flatMap(({ snapshots }) => snapshots.map(({ id }) => id));
  }
}
