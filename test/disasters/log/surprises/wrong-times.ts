import { idsOf } from '../../faults.ts';
import { leaderOf, othersOf } from '../leaders.ts';
import { saveBase } from '../points.ts';
import type { Story } from './story.ts';

// Faults after which a mark or a date can mislead. They need no new base, so the operator saves the next one.

export async function setClockBack(story: Story): Promise<void> {
  const { run, bucket, random } = story.parts;
  const stepMs = 1500 + random.below(1500);
  // No earlier point may be among the times that the clock shows twice.
  await story.writeFor(stepMs);
  await story.untilStored();
  await story.disturb(async () => {
    story.clockOf(story.host.name).step(-stepMs);
    await story.writeAndAim({ by: 'time' });
    await story.untilStored();
    await story.writeFor(stepMs);
    await saveBase(run, story.host, bucket);
  });
}

export async function setClockForward(story: Story): Promise<void> {
  const { run, bucket, random } = story.parts;
  await story.disturb(async () => {
    story.clockOf(story.host.name).step(random.pick([2000, 20_000, 400_000]));
    await story.writeAndAim({ by: 'time' });
    await saveBase(run, story.host, bucket);
  });
}

/** The clocks differ from the start. A snapshot gets a date before a time whose later writes it has. */
export async function saveOnSlowClock(story: Story): Promise<void> {
  const { run, bucket } = story.parts;
  const [behind = story.host, , ahead = story.host] = story.site.lab.hosts.toSorted(
    (a, b) => story.clockOf(a.name).offsetMs - story.clockOf(b.name).offsetMs,
  );
  await story.writeAndAim({ by: 'time', host: ahead });
  await saveBase(run, behind, bucket);
}

export async function slowFollower(story: Story): Promise<void> {
  const { site } = story;
  const { run, bucket, random, links } = story.parts;
  const host = random.pick(othersOf(site, await leaderOf(site)));
  const { memberId } = await idsOf(site, host);
  await story.disturb(async () => {
    run.note(`${host.name} gets its entries late`);
    links.slowMemberId = BigInt(memberId).toString(16);
    // The clients use the other members.
    site.conditionsOf(host).add('cut-off');
    const { writers } = story.era;
    await writers.during(() => writers.untilWritten(40), 'burst');
    // An agent gives no time after 5 s without proof that its member is current.
    for (const ms of [1500, 4500]) {
      await story.writeFor(ms);
      story.aims.push({ ...story.here('time'), host });
    }
    await story.writeFor(1000);
    links.slowMemberId = undefined;
    site.conditionsOf(host).delete('cut-off');
    await site.settle();
    await saveBase(run, host, bucket);
  });
}
