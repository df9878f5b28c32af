import { rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { freeze } from '../../../support/host/freeze-process.ts';
import type { LabHost } from '../../../support/lab-cluster.ts';
import { base64, ROOT_PASSWORD } from '../../gateway.ts';
import { History } from '../../history.ts';
import { etcdCommandOf, runMembers } from '../../without-agents.ts';
import { othersOf } from '../leaders.ts';
import { runRestoreTool, type Release } from '../releases.ts';
import { install, startHosts, stopHosts } from './by-hand.ts';
import { addApp } from './refused-requests.ts';
import type { Story } from './story.ts';

// Repairs without lifeboat. Each ends a history, and the next one has its cluster ID and its revisions.

const FLAGS_OF_TOOL = [
  '--name',
  '--data-dir',
  '--initial-cluster',
  '--initial-cluster-token',
  '--initial-advertise-peer-urls',
];

/** @param older - The release that gets the snapshot, if it is another one. */
export async function restoreWithTool(story: Story, older?: Release): Promise<void> {
  const { directory, clientUrl } = story.host;
  const path = join(directory, 'by-hand.db');
  const login = story.parts.hasLogin ? ['--user', `root:${ROOT_PASSWORD}`] : [];
  const etcdctl = join(dirname(story.release.etcd), 'etcdctl');
  await execa(etcdctl, [
    '--endpoints',
    clientUrl,
    '--dial-timeout',
    '60s',
    ...login,
    'snapshot',
    'save',
    path,
  ]);
  await replaceHistory(story, async () => {
    if (older !== undefined) await install(story, older);
    for (const host of story.site.lab.hosts) {
      await rm(endedDataOf(host), { recursive: true, force: true });
      await rename(host.dataDir, endedDataOf(host));
      const own = await etcdCommandOf(host);
      const flags = FLAGS_OF_TOOL.flatMap((flag) => [flag, own[own.indexOf(flag) + 1] ?? '']);
      await runRestoreTool(story.release.etcd, path, flags);
    }
  });
}

function endedDataOf({ directory }: LabHost): string {
  return join(directory, 'ended');
}

/** The operator restores with etcd's tool, and then goes back to the data from before. */
export async function returnToEnded(story: Story): Promise<void> {
  const { era, site, aims } = story;
  await restoreWithTool(story);
  // That history goes on, so its end is no longer its newest point.
  aims.splice(
    aims.findIndex((aim) => aim.era === era && aim.by === 'now'),
    1,
  );
  const putBack = async (): Promise<void> => {
    for (const host of site.lab.hosts) {
      await rm(host.dataDir, { recursive: true });
      await rename(endedDataOf(host), host.dataDir);
    }
  };
  // Only a history without an origin gets a new base.
  await replaceHistory(story, putBack, { needsBase: era.hasOrigin === false });
}

/** One member goes on alone, with data that lacks the last writes. */
export async function forceNewCluster(story: Story): Promise<void> {
  const { site } = story;
  const survivor = story.parts.random.pick(site.lab.hosts);
  const putBack = await copyDisks(story, [survivor], ['etcd']);
  await replaceHistory(story, async () => {
    await putBack();
    for (const host of othersOf(site, survivor)) {
      await site.keepDown(host, 'any data');
      site.conditionsOf(host).add('left-out');
    }
    await runMembers(site, ['--force-new-cluster']);
  });
}

export async function foundAgain(story: Story): Promise<void> {
  const { site, parts } = story;
  await replaceHistory(story, async () => {
    for (const { dataDir } of site.lab.hosts) await rm(dataDir, { recursive: true });
    await runMembers(site, [], async () => {
      const count = parts.random.pick([1, story.era.writers.record.revision]);
      for (let done = 0; done < count; done += 1) await site.client.ask('kv/put', { key: base64('/again') });
      if (!parts.hasLogin) return;
      await new History(parts.run).play({ kind: 'enable-auth' });
      await addApp(site);
    });
  });
}

export async function putDataBack(story: Story): Promise<void> {
  await replaceHistory(story, await copyDisks(story, story.site.lab.hosts, ['etcd']));
}

export async function putMachinesBack(story: Story): Promise<void> {
  story.era.isOnlyInStore = true;
  await replaceHistory(story, await copyDisks(story, story.site.lab.hosts, ['etcd', 'state']));
}

/** Copies directories of some hosts at one moment. Returns what puts the copies back. */
async function copyDisks(
  { site }: Story,
  hosts: readonly LabHost[],
  names: readonly string[],
): Promise<() => Promise<void>> {
  const { lab } = site;
  const paths = hosts.flatMap(({ directory }) => names.map((name) => join(directory, name)));
  // All members pause, so that none misses its leader.
  const members = await Promise.all(lab.hosts.map((host) => site.etcdPids(host)));
  const pids = [...lab.hosts.map((host) => lab.agentPid(host)), ...members.flat()];
  try {
    // A thread can end while `freeze` looks at it.
    await Promise.all(pids.map((pid) => freeze(pid).catch(() => freeze(pid))));
    await Promise.all(paths.map((path) => execa('cp', ['-a', '--sparse=always', path, `${path}.copy`])));
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  }
  return async () => {
    for (const path of paths) {
      await rm(path, { recursive: true });
      await rename(`${path}.copy`, path);
    }
  };
}

/** Writes what the repair throws away, stops the hosts for it, and begins the record of the next history. */
async function replaceHistory(
  story: Story,
  repair: () => Promise<void>,
  { needsBase = true } = {},
): Promise<void> {
  const { site } = story;
  const { run, random } = story.parts;
  await story.writeAndAim();
  // Either history can end with the higher revision.
  if (random.chance(0.5)) await story.era.writers.write(80);
  await story.untilStored();
  story.aims.push(story.here('now'));
  await story.endEra();
  const replace = async (): Promise<void> => {
    await stopHosts(site);
    const fromMs = Date.now();
    await repair();
    await startHosts(site);
    await story.beginEra(fromMs);
    story.isUndecided = true;
    if (story.isQuiet) await story.rest(story.host);
    await story.writeAndAim();
  };
  await (needsBase ? story.disturb(replace) : replace());
  await story.expect('the status has the problem `history-ended`', () => showsEnd(story));
  story.isUndecided = random.chance(0.5);
  if (story.isUndecided) return;
  const accepted = await site.lab.ask(story.host, 'history.accept', { requestedBy: 'operator' });
  run.note(`the operator accepts: ${JSON.stringify(accepted)}`);
  await story.expect('the problem `history-ended` is gone', async () => !(await showsEnd(story)));
}

async function showsEnd({ site, host }: Story): Promise<boolean> {
  const { problems = [] } = await site.lab.ask(host, 'status', {});
  return problems.some(({ id }) => id === 'history-ended');
}
