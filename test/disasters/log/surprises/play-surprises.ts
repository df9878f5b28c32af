import { join } from 'node:path';
import { SeededRandom } from '../../../simulation/seeded-random.ts';
import { EARLY_SNAPSHOT_FLAGS } from '../../../support/etcd/snapshot-from-leader.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { hostName, type LogScenario } from '../../scenario.ts';
import { withFlags } from '../../site.ts';
import type { Run } from '../../terminal.ts';
import { agentsOf, openLogSite, openShare, withEtcd, type Stage } from '../log-site.ts';
import { testedRelease } from '../releases.ts';
import { askPoints } from './ask-points.ts';
import { downgrade, upgrade } from './change-release.ts';
import { membersFor, type Choice } from './choices.ts';
import { skipSomeWrites, snapshotFromLeader } from './follower-faults.ts';
import { HostClock } from './host-clock.ts';
import {
  addApp,
  exceedQuota,
  failComparisons,
  lackPermission,
  QUOTA_BYTES,
  readCompacted,
  readFuture,
  useUnknownLease,
} from './refused-requests.ts';
import {
  forceNewCluster,
  foundAgain,
  putDataBack,
  putMachinesBack,
  restoreWithTool,
  returnToEnded,
} from './repairs.ts';
import { SlowLinks } from './slow-links.ts';
import { Story } from './story.ts';
import { pointsText, type Tally } from './tally.ts';
import { saveOnSlowClock, setClockBack, setClockForward, slowFollower } from './wrong-times.ts';

const PLAYS: Record<Choice, (story: Story) => Promise<void>> = {
  'no-permission': lackPermission,
  quota: exceedQuota,
  'compacted-revision': readCompacted,
  'future-revision': readFuture,
  'unknown-lease': useUnknownLease,
  'failed-comparison': failComparisons,
  upgrade,
  downgrade,
  'clock-set-back': setClockBack,
  'clock-set-forward': setClockForward,
  'skewed-clock': saveOnSlowClock,
  'slow-follower': slowFollower,
  'restore-tool': restoreWithTool,
  'force-new-cluster': forceNewCluster,
  'founded-again': foundAgain,
  'data-put-back': putDataBack,
  'vm-put-back': putMachinesBack,
  'return-to-ended': returnToEnded,
  'snapshot-from-leader': snapshotFromLeader,
  'skipped-writes': skipSomeWrites,
  'quiet-time': (story) => {
    story.isQuiet = true;
    return Promise.resolve();
  },
};
const SKEW_MS = 20_000;

/** Plays what a replay cannot know from the log alone, and then asks for points around it. Makes check 8. */
export async function playSurprises(stage: Stage, scenario: LogScenario): Promise<Tally> {
  await using story = await openStory(stage, scenario);
  try {
    await playChoices(story, scenario.choices);
    await askPoints(story, await openReader(stage, story));
  } finally {
    const { lab } = story.site;
    for (const host of stage.violations.length > 0 ? lab.hosts : [])
      stage.note(`the agent of ${host.name} logged:\n${await lab.agentLog(host)}`);
  }
  stage.ends.push(pointsText(story.tally));
  return story.tally;
}

async function playChoices(story: Story, choices: readonly Choice[]): Promise<void> {
  await story.beginEra(0);
  await story.era.writers.write(20);
  await story.untilStored();
  const fromMs = Date.now();
  for (const choice of choices) {
    story.parts.run.note(
      `${choice}, at revision ${story.era.writers.record.revision} and ${new Date().toISOString()}`,
    );
    const { length } = story.stretches;
    await PLAYS[choice](story);
    if (story.stretches.length > length) await story.writeAndAim();
    await story.untilStored();
    await story.countFalseAlarms();
  }
  await story.endEra();
  story.aims.push(story.here('now'));
  story.tally.playedMs = Date.now() - fromMs;
}

async function openStory(stage: Stage, { seed, login, isOld, choices }: LogScenario): Promise<Story> {
  const random = SeededRandom.of(seed, 3);
  const members = membersFor(choices);
  const [directory, links] = [await temporaryDirectory(), new SlowLinks()];
  stage.cleanups.push(directory, links);
  const names = Array.from({ length: members }, (_, index) => hostName(index));
  const skewed = choices.includes('skewed-clock') ? random.pick(names) : undefined;
  const skewMs = random.pick([-SKEW_MS, SKEW_MS]);
  if (skewed !== undefined) stage.note(`the clock of ${skewed} differs by ${skewMs} ms`);
  const clocks = new Map(
    names.map((name) => [name, new HostClock(join(directory.path, name), name === skewed ? skewMs : 0)]),
  );
  const isStepped = choices.some((choice) => choice.startsWith('clock-set'));
  const ports = await freePorts(members);
  const portOf = (name: string): number => ports[names.indexOf(name)] ?? 0;
  const bucket = await openShare(stage);
  const run = await openLogSite(stage, {
    members,
    login,
    isOld,
    bucket,
    etcdFlags: [
      ...(choices.includes('quota') ? ['--quota-backend-bytes', String(QUOTA_BYTES)] : []),
      ...(choices.includes('snapshot-from-leader') ? EARLY_SNAPSHOT_FLAGS : []),
    ],
    launcher: ({ name }) => (name === skewed || isStepped ? (clocks.get(name)?.launcher ?? []) : []),
    configure: withFlags(({ name }) => ({ '--listen-peer-urls': `http://127.0.0.1:${portOf(name)}` })),
    beforeStart: async (hosts) => {
      for (const { name, peerUrl } of hosts) await links.open(Number(new URL(peerUrl).port), portOf(name));
    },
  });
  const hasLogin = login === 'password';
  if (hasLogin) await addApp(run.site);
  return new Story({ run, bucket, random, clocks, links, hasLogin }, await testedRelease());
}

/** Starts a new host with the recovery kit and the newest etcd of the story. No point is in its future. */
async function openReader(stage: Stage, { parts, host, newestRelease }: Story): Promise<Run> {
  const [clock] = [...parts.clocks.values()].sort((a, b) => b.offsetMs - a.offsetMs);
  const note = (text: string): void => {
    stage.note(text.replace(/^h1#/, 'new host#'));
  };
  return await openLogSite(
    { ...stage, note },
    {
      members: 1,
      login: 'none',
      bucket: { ...parts.bucket, offsite: { ...parts.bucket.offsite, readOnly: true } },
      formerAgents: await agentsOf(host),
      launcher: () => (clock === undefined || clock.offsetMs <= 0 ? [] : clock.launcher),
      configure: (config) => withEtcd(config, newestRelease.etcd),
    },
  );
}
