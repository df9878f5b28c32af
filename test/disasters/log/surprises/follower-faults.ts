import { skipWrites } from '../../../support/etcd/skip-writes.ts';
import { sendSnapshotTo } from '../../../support/etcd/snapshot-from-leader.ts';
import type { LabHost } from '../../../support/lab-cluster.ts';
import { inflict } from '../../faults.ts';
import { base64 } from '../../gateway.ts';
import { leaderOf, othersOf } from '../leaders.ts';
import { saveBase } from '../points.ts';
import type { Story } from './story.ts';

// Faults after which the index of a follower says too little about its data.

const NAMED_WITHIN_MS = 60_000;

async function pickFollower({ site, parts }: Story): Promise<{ leader: LabHost; follower: LabHost }> {
  const leader = await leaderOf(site);
  return { leader, follower: parts.random.pick(othersOf(site, leader)) };
}

/** The follower does not start again, and no entry follows the snapshot for a while. */
export async function snapshotFromLeader(story: Story): Promise<void> {
  const { site } = story;
  const { run, bucket } = story.parts;
  const { leader, follower } = await pickFollower(story);
  const [pid = 0] = await site.etcdPids(follower);
  run.note(`${follower.name} gets a snapshot from ${leader.name}`);
  await story.disturb(async () => {
    site.conditionsOf(follower).add('frozen');
    await story.era.writers.withoutWatch(async () => {
      await sendSnapshotTo({ ...follower, pid }, leader.clientUrl);
    });
    site.conditionsOf(follower).delete('frozen');
    await story.era.writers.catchUp();
    await story.rest(follower);
    story.aims.push({ ...story.here('revision'), host: follower });
    await site.client.ask('kv/put', { key: base64('/after') });
    await saveBase(run, leader, bucket);
  });
}

/** The member stays as it is, and no client uses it again. */
export async function skipSomeWrites(story: Story): Promise<void> {
  const { site } = story;
  const { leader, follower } = await pickFollower(story);
  story.parts.run.note(`${follower.name} skips writes`);
  await story.disturb(async () => {
    await inflict(site, 'kill', [follower]);
    await story.era.writers.write(20);
    await skipWrites(follower, leader.clientUrl);
    site.conditionsOf(follower).add('left-out');
    story.wrongMember = follower;
    await site.letStart(follower);
    const fromMs = Date.now();
    await story.expect(`the status names ${follower.name}`, async () => {
      const { problems = [] } = await site.lab.ask(leader, 'status', {});
      return problems.some(({ id, hosts }) => id === 'members-disagree' && hosts.join() === follower.name);
    });
    const tookMs = Date.now() - fromMs;
    story.parts.run.note(`that took ${(tookMs / 1000).toFixed(1)} s`);
    story.tally.lateNamings += Number(tookMs > NAMED_WITHIN_MS);
  });
  await story.writeAndAim({ by: 'revision', host: follower });
}
