import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { StoredPieces } from '../../../src/backup/archive/stored-pieces.ts';
import { SeededRandom } from '../../simulation/seeded-random.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { inflict } from '../faults.ts';
import type { LogScenario } from '../scenario.ts';
import type { Run } from '../terminal.ts';
import { bringBack, leaderOf, moveLeader, othersOf, writeWithoutFollowers } from './leaders.ts';
import { openLogSite, type Stage } from './log-site.ts';
import { Outages } from './outages.ts';
import {
  faultsOf,
  isRefusal,
  optionOf,
  restoreWith,
  saveBase,
  seeMember,
  seePoint,
  untilFollowed,
  type Point,
  type Refusal,
  type Seen,
} from './points.ts';
import { Writers } from './writers.ts';

/** The leader changes after each part of the writes. */
const PART_SECONDS = 30;
const FEWEST_PARTS = 3;

interface Play {
  readonly run: Run;
  readonly writers: Writers;
  readonly random: SeededRandom;
  readonly outages: Outages;
}

/** Writes with changes of the leader, and then goes back to random revisions and times. Makes check 7. */
export async function playAnyPoint(
  stage: Stage,
  { seed, login, isOld, seconds, points, clients }: LogScenario,
): Promise<void> {
  const run = await openLogSite(stage, { members: 3, login, isOld });
  const { hosts } = run.site.lab;
  await using writers = await Writers.open(run.site, seed, { clients });
  await using outages = new Outages(run.site);
  const play: Play = { run, writers, random: SeededRandom.of(seed, 3), outages };
  const { random } = play;
  await writers.write(50);
  const base = await saveBase(run, random.pick(hosts));
  // The first look after the base gives the first time.
  await writers.during(() => writers.untilWritten(50));
  await Promise.all(hosts.map((host) => untilFollowed(run, host)));
  const fromMs = Date.now();
  const parts = Math.max(FEWEST_PARTS, Math.round(seconds / PART_SECONDS));
  let changes = 0;
  for (let part = 0; part < parts; part += 1) {
    if (part % 3 !== 1 || part % 9 === 1) changes += 1;
    await writers.during(async () => {
      await sleep((seconds * 1000) / parts);
      if (part % 3 !== 1) await changeLeader(play, part % 3 === 0);
      // Later points then have a choice of bases.
      if (part % 6 === 5) await saveBase(run, random.pick(hosts));
    });
    if (part % 9 === 1) await replaceWrite(play);
  }
  const toMs = Date.now();
  const last = await writers.write();
  await outages[Symbol.asyncDispose]();

  const pointOf = (index: number): Point =>
    index % 2 === 0
      ? { revision: base.revision + random.below(last - base.revision + 1) }
      : { timeMs: fromMs + random.below(toMs - fromMs) };
  for (let index = 0; index < points; index += 1) await checkPoint(play, random.pick(hosts), pointOf(index));
  const point = pointOf(random.below(2));
  await restoreTo(play, isInOutage(play, point) ? pointOf(0) : point);
  const revisions = last - base.revision;
  const rate = `${((revisions * 1000) / (toMs - fromMs)).toFixed(0)} a second`;
  stage.ends.push(`${points} points of ${revisions} revisions (${rate}), ${changes} changes of the leader`);
}

async function changeLeader(
  { run: { site, note }, writers, random, outages }: Play,
  isKilled: boolean,
): Promise<void> {
  const leader = await leaderOf(site);
  note(`the leader ${leader.name} ${isKilled ? 'is killed' : 'hands over'}`);
  if (!isKilled) {
    outages.expectHandover();
    await moveLeader(site, random.pick(othersOf(site, leader)));
    return;
  }
  const fromMs = Date.now();
  await inflict(site, 'kill', [leader]);
  await writers.untilWritten(50);
  outages.ranges.push({ fromMs, toMs: Date.now() });
  await bringBack(site, [leader]);
}

/** A leader writes what never commits, and the others replace it. Its own host must not offer that write. */
async function replaceWrite(play: Play): Promise<void> {
  const { run, writers } = play;
  const { site } = run;
  const before = await writers.catchUp();
  const fromMs = Date.now();
  const leader = await writeWithoutFollowers(site, `/never-committed/${site.client.nextId()}`);
  const timeMs = Date.now();
  run.note(`only the log of ${leader.name} has a write after revision ${before}`);
  await inflict(site, 'kill', [leader]);
  await bringBack(site, othersOf(site, leader));
  await writers.write();
  play.outages.ranges.push({ fromMs, toMs: Date.now() });
  await checkPoint(play, leader, 'now');
  await bringBack(site, [leader]);
  for (const point of [{ timeMs }, { revision: before + 1 }]) await checkPoint(play, leader, point);
}

function isInOutage({ outages }: Play, point: Point): boolean {
  if (point === 'now' || 'revision' in point) return false;
  return outages.includes(point.timeMs);
}

/** A time without a leader can be in a gap. Returns the earlier end of that gap, if it belongs to the outage too. */
function endOfGap(play: Play, point: Point, seen: Seen | Refusal): Point | undefined {
  if (!isRefusal(seen) || seen.code !== 'LOG_GAP' || !isInOutage(play, point)) return undefined;
  const end = { timeMs: Date.parse(/can be restored are (\S+) and/.exec(seen.message)?.[1] ?? '') };
  return isInOutage(play, end) ? end : undefined;
}

async function checkPoint(play: Play, host: LabHost, wanted: Point): Promise<void> {
  const { run, writers } = play;
  const acknowledged = await writers.catchUp();
  const first = await seePoint(run, host, wanted);
  const end = endOfGap(play, wanted, first);
  const [point, seen] = end === undefined ? [wanted, first] : [end, await seePoint(run, host, end)];
  await writers.catchUp();
  const faults = faultsOf(writers.record, point, seen);
  if (point === 'now' && !isRefusal(seen) && seen.state.revision < acknowledged)
    faults.push(`--at now has revision ${seen.state.revision}, but the hosts have ${acknowledged}`);
  if (faults.length > 0) await noteEvidence(play);
  run.violations.push(...faults.map((message) => ({ check: 7 as const, message })));
}

/** The summaries of the pieces show which host claims which times. */
async function noteEvidence({ run, outages }: Play): Promise<void> {
  run.note(`outages: ${JSON.stringify(outages.ranges)}`);
  for (const { name, directory } of run.site.lab.hosts) {
    const pieces = await new StoredPieces(join(directory, 'state', 'snapshots'), name).list();
    run.note(`pieces of ${name}: ${JSON.stringify(pieces)}`);
  }
}

async function restoreTo({ run, writers, random }: Play, point: Point): Promise<void> {
  const { hosts } = run.site.lab;
  // The record must not get the events of the new cluster.
  await writers[Symbol.asyncDispose]();
  const { decided } = await restoreWith(run, random.pick(hosts), `--discard-current ${optionOf(point)}`);
  for (const host of hosts) {
    const faults = faultsOf(writers.record, point, await seeMember(run, host, decided.snapshot.revision));
    run.violations.push(...faults.map((fault) => ({ check: 7 as const, message: `restored with ${fault}` })));
  }
}
