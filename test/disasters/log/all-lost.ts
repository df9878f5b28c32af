import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../simulation/seeded-random.ts';
import { until } from '../../support/until.ts';
import type { LogScenario } from '../scenario.ts';
import type { Site } from '../site.ts';
import { agentsOf, openBucket, openLogSite, type Stage } from './log-site.ts';
import { faultsOf, fetchPoint, isRefusal, restoreWith, seeMember, seeSnapshot } from './points.ts';
import { Writers } from './writers.ts';

const PROTECTED_WITHIN_MS = 120_000;

/** Destroys all hosts while clients write, and recovers on new ones. Makes check 6. Returns the loss in seconds. */
export async function playAllLost(
  stage: Stage,
  { seed, login, isOld, seconds, clients }: LogScenario,
): Promise<number | undefined> {
  const random = SeededRandom.of(seed, 3);
  const bucket = await openBucket(stage);
  const lost = await openLogSite(stage, { members: 3, login, isOld, bucket });
  const formerAgents = await agentsOf(lost.site.lab.host(0));
  await using writers = await Writers.open(lost.site, seed, { clients });
  const { record } = writers;
  const endMs = await writers.during(async () => {
    await writers.untilWritten(50);
    await untilProtected(lost.site);
    await sleep(seconds * 500 * (1 + random.next()));
    return await destroy(lost.site);
  });
  stage.note(`all hosts are destroyed at revision ${record.revision}`);

  const run = await openLogSite(stage, { members: 3, login, bucket, formerAgents });
  const host = random.pick(run.site.lab.hosts);
  const violate = (messages: readonly string[]): void => {
    stage.violations.push(...messages.map((message) => ({ check: 6 as const, message })));
  };
  const fetched = await fetchPoint(run, host, 'now', bucket);
  violate(faultsOf(record, 'now', isRefusal(fetched) ? fetched : await seeSnapshot(fetched)));
  if (isRefusal(fetched)) return undefined;

  const { revision } = fetched.manifest;
  const options = /lifeboat restore (?:plan|run)(.*)/.exec(fetched.next?.join('\n') ?? '')?.[1];
  if (options === undefined) throw new Error('`snapshot fetch` recommends no restore');
  await restoreWith(run, host, options);
  for (const member of run.site.lab.hosts)
    violate(faultsOf(record, 'now', await seeMember(run, member, revision)));
  const lossSeconds = record.lossSeconds(revision, endMs);
  const count = record.acknowledged.filter((write) => write.revision > revision).length;
  stage.ends.push(`lost ${lossSeconds.toFixed(2)} s, ${count} of ${record.acknowledged.length} writes`);
  return lossSeconds;
}

/** No operator helps: the agents take and store the first base by themselves. */
export async function untilProtected({ lab }: Site): Promise<void> {
  const isProtected = async (): Promise<boolean> => {
    // A status costs the agents more than a write.
    await sleep(500);
    const all = await Promise.all(lab.hosts.map((host) => lab.ask(host, 'status', {})));
    return all.some(
      ({ atRisk, log }) =>
        atRisk?.seconds !== undefined && log?.uploader !== undefined && log.storeLacksBase === false,
    );
  };
  await until('a base and the log in the bucket', isProtected, PROTECTED_WITHIN_MS);
}

/** Kills all agents and members at one moment, which it returns. Then removes their disks. */
export async function destroy(site: Site): Promise<number> {
  const { lab } = site;
  const members = await Promise.all(lab.hosts.map((host) => site.etcdPids(host)));
  for (const pid of [...lab.hosts.map((host) => lab.agentPid(host)), ...members.flat()])
    process.kill(pid, 'SIGKILL');
  const endMs = Date.now();
  await lab[Symbol.asyncDispose]();
  // A mount point stays until the run ends.
  for (const { directory } of lab.hosts) await rm(directory, { recursive: true }).catch(() => undefined);
  return endMs;
}
