import { until } from '../../../support/until.ts';
import { NEWEST_MINOR, OLDEST_MINOR, releaseOf, type Release } from '../releases.ts';
import { install, startHosts, stopGently } from './by-hand.ts';
import { writeWhatNewerRefuses } from './refused-requests.ts';
import { restoreWithTool } from './repairs.ts';
import type { Story } from './story.ts';

// Without a release in the wanted direction, the member first goes the other way.

export async function upgrade(story: Story): Promise<void> {
  if (story.release.minor === NEWEST_MINOR) await downgrade(story);
  const newer = await releaseOf(story.release.minor + 1);
  await story.disturb(async () => {
    if (story.parts.hasLogin) {
      await writeWhatNewerRefuses(story);
      await story.writeAndAim();
    }
    await restartWith(story, newer);
  });
}

export async function downgrade(story: Story): Promise<void> {
  if (story.release.minor === OLDEST_MINOR) await upgrade(story);
  const older = await releaseOf(story.release.minor - 1);
  // etcd 3.4.23 refuses the data directory of 3.5, but takes its snapshot.
  if (older.minor === OLDEST_MINOR) {
    await restoreWithTool(story, older);
    return;
  }
  const { client } = story.site;
  const version = `3.${older.minor}.0`;
  await story.disturb(async () => {
    await client.ask('maintenance/downgrade', { action: 'ENABLE', version }, /in progress/);
    await until(`the storage of etcd ${version}`, async () => {
      const { storageVersion = version } = await client.ask<{ storageVersion: string }>('maintenance/status');
      return storageVersion === version;
    });
    await restartWith(story, older);
  });
  await client.ask('maintenance/downgrade', { action: 'CANCEL' }, /no inflight/);
}

async function restartWith(story: Story, release: Release): Promise<void> {
  // etcd waits for its watches before it exits.
  await story.era.writers.withoutWatch(() => stopGently(story));
  await install(story, release);
  await startHosts(story.site);
  await story.writeAndAim();
}
