import type { LabHost } from '../../../support/lab-cluster.ts';
import type { Run } from '../../terminal.ts';
import { faultsOf, isRefusal, optionOf, seePoint, type Point, type Refusal, type Seen } from '../points.ts';
import type { Aim, Story } from './story.ts';

/** A host with the files of the cluster's hosts, or a new one that has only the store. */
type Place = LabHost | 'store';

interface Question {
  readonly place: Place;
  readonly point: Point;
  readonly hasKey: boolean;
  readonly history: string | undefined;
}

/** Asks for each aim in one place, and for the present in all. Counts the answers. */
export async function askPoints(story: Story, reader: Run): Promise<void> {
  let turn = story.parts.random.below(4);
  for (const aim of story.aims) {
    const places: Place[] = [...hostsFor(story, aim), 'store'];
    // A plain alternation would give one place all points of the disturbed stretches.
    turn += story.parts.random.chance(0.8) ? 1 : 2;
    const chosen =
      aim.by === 'now' && aim.era === story.era
        ? places
        : [aim.host ?? places[turn % places.length] ?? 'store'];
    for (const place of chosen) await askPoint(story, reader, aim, place);
  }
}

/** A host that has no marks for a time can only use those of a clock that agrees with its own. */
function hostsFor(story: Story, { by, era, uploader }: Aim): LabHost[] {
  const { site } = story;
  // An etcd that is too old for the log gives the last snapshot, with a warning.
  if (by === 'now' && era !== story.era && story.release.minor < story.newestRelease.minor) return [];
  const hasMarks = (host: LabHost): boolean =>
    era === story.era ? site.connected().includes(host) : era.isOnlyInStore !== true;
  const agrees = ({ name }: LabHost): boolean =>
    story.clockOf(name).offsetMs === story.clockOf(uploader).offsetMs;
  return site.lab.hosts.filter((host) => by !== 'time' || hasMarks(host) || agrees(host));
}

async function askPoint(story: Story, reader: Run, aim: Aim, first: Place): Promise<void> {
  const { run, bucket } = story.parts;
  const see = async ({ place, point, hasKey, history }: Question): Promise<Seen | Refusal> => {
    const options = { history, judge: story.newestRelease.etcd, bucket: hasKey ? bucket : undefined };
    return await (place === 'store'
      ? seePoint(reader, reader.site.lab.host(0), point, options)
      : seePoint(run, place, point, options));
  };
  let question = questionFor(story, aim, first);
  let seen = await see(question);
  while (isRefusal(seen)) {
    const advised = followAdvice(story, aim, question, seen);
    if (advised === undefined) break;
    question = advised;
    seen = await see(question);
  }
  count(story, aim, question, seen);
}

function questionFor(story: Story, { by, era, atMs, revision, uploader }: Aim, place: Place): Question {
  const timeMs = story.clockOf(place === 'store' ? uploader : place.name).shownAt(atMs);
  const point = ({ now: 'now', revision: { revision }, time: { timeMs } } as const)[by];
  return {
    place,
    point,
    hasKey: place === 'store',
    history: by === 'time' || era === story.era ? undefined : era.id,
  };
}

/** Returns the question that a refusal advises, if the story justifies that refusal. */
function followAdvice(
  story: Story,
  { era }: Aim,
  asked: Question,
  { message }: Refusal,
): Question | undefined {
  const { tally } = story;
  if (asked.place === 'store') {
    const isOpen = story.isUndecided && asked.history === undefined;
    if (!isOpen || !message.includes(`--history ${String(era.id)}`)) return undefined;
    tally.askedWithHistory += 1;
    return { ...asked, history: era.id };
  }
  if (era.isOnlyInStore === true && !asked.hasKey && message.includes('secret key')) {
    tally.askedWithKey += 1;
    return { ...asked, hasKey: true };
  }
  if (story.release.minor === story.newestRelease.minor || !message.includes('newer etcd')) return undefined;
  tally.askedWithNewerEtcd += 1;
  return { ...asked, place: 'store', hasKey: true };
}

function count(story: Story, aim: Aim, { place, point, hasKey }: Question, seen: Seen | Refusal): void {
  const { tally, stretches } = story;
  const asked = `${optionOf(point)} on ${place === 'store' ? 'the store alone' : place.name}`;
  const isInside = stretches.some(({ fromMs, toMs }) => fromMs <= aim.atMs && aim.atMs <= toMs);
  tally.askedInside += Number(isInside);
  if (!isRefusal(seen)) {
    const faults = judge(story, aim, point, seen);
    tally[faults.length === 0 ? 'equal' : 'wrong'] += 1;
    for (const fault of faults) story.violate(`WRONG: ${asked}: ${fault}`);
    return;
  }
  const isUncertain = !isInside && isUncertainTime(story, aim, hasKey);
  tally[isInside ? 'refusedInside' : 'refusedOutside'] += 1;
  tally.refusedUncertain += Number(isUncertain);
  if (!(isInside || isUncertain) || !['LOG_GAP', 'POINT_UNAVAILABLE'].includes(seen.code))
    story.violate(`${asked} was refused with ${seen.code}: ${seen.message}`);
}

/** No agent can place a time in an outage. A store with the marks of two clocks can have it twice, or not at all. */
function isUncertainTime(story: Story, { by, era, atMs }: Aim, usesStore: boolean): boolean {
  const offsets = new Set([...story.uploaders].map((name) => story.clockOf(name).offsetMs));
  return by === 'time' && (era.outages.includes(atMs) || (usesStore && offsets.size > 1));
}

/** Returns all that is wrong with an answer. A time counts by the clock that the answer names. */
function judge(story: Story, { era, revision }: Aim, point: Point, seen: Seen): string[] {
  if (point === 'now' || 'revision' in point) return faultsOf(era.writers.record, { revision }, seen);
  const clock = seen.reached?.check?.clock;
  if (clock === undefined) return ['the answer names no clock'];
  const moments = story.clockOf(clock).momentsOf(point.timeMs);
  const [timeMs] = moments;
  if (timeMs === undefined || moments.length > 1)
    return [`the clock of ${clock} showed it ${moments.length} times`];
  const serving = story.eras.findLast(({ fromMs }) => fromMs <= timeMs) ?? era;
  return faultsOf(serving.writers.record, { timeMs }, seen);
}
