import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterAtRisk } from '../../../src/health/assessment/protection/writes-at-risk.ts';
import { recoveryText } from '../../../src/host/identity/recovery-file.ts';
import { SeededRandom } from '../../simulation/seeded-random.ts';
import { fill, makeRoom, mountSmallDisk } from '../../support/host/small-disk.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import type { LogScenario } from '../scenario.ts';
import { type, type Run } from '../terminal.ts';
import { destroy, untilProtected } from './all-lost.ts';
import { damageFile, filesMatching, type FileDamage } from './damage-files.ts';
import { agentsOf, openBucket, openLogSite, openShare, type Bucket, type Stage } from './log-site.ts';
import { faultsOf, isRefusal, saveBase, seePoint } from './points.ts';
import { Writers } from './writers.ts';

type Damage = { readonly where: 'store' | 'host' } & (
  FileDamage | { readonly how: 'fill' } | { readonly how: 'spare' }
);

/** The seeds take these in turn. */
const DAMAGES: readonly Damage[] = [
  ...(['store', 'host'] as const).flatMap((where): Damage[] => [
    ...(['piece', 'copy', 'manifest'] as const).flatMap((what) =>
      (['remove', 'cut', 'change'] as const).map((how) => ({ where, how, what })),
    ),
    { where, how: 'fill' },
  ]),
  { where: 'store', how: 'spare' },
];
const MOST_STATED_SECONDS = 30;
const MENDED_WITHIN_MS = 180_000;
/** The time of a piece is that of a look, and a follower learns of a commit after the client. */
const SLACK_SECONDS = 1;

/** A command has promised all writes up to a time. 0 if it has promised nothing. */
interface Statement {
  readonly untilMs: number;
  readonly seconds: number;
  readonly isClean: boolean;
}

interface Scene {
  readonly run: Run;
  readonly bucket: Bucket;
  readonly damage: Damage;
  /** The directory that gets the damage. */
  readonly directory: string;
  readonly formerAgents: string;
}

/** Damages only the backups, asks what would be lost, and then destroys all hosts. Makes check 9. */
export async function playDamage(stage: Stage, { seed, isOld }: LogScenario): Promise<void> {
  const random = SeededRandom.of(seed, 9);
  const scene = await openScene(stage, seed, isOld);
  const { run, bucket, damage, directory, formerAgents } = scene;
  const isMended = seed % 2 === 1;
  await using writers = await Writers.open(run.site, seed, { clients: 4 });
  const { doctor, endMs } = await writers.during(async () => {
    await untilProtected(run.site);
    await saveBase(run, run.site.lab.host(0), random.chance(0.5) ? bucket : undefined);
    await sleep(5000);
    if ('what' in damage) stage.note(`${damage.how} ${await damageFile(directory, damage, random)}`);
    if (damage.how === 'fill') await fill(directory);
    await sleep(4000);
    const first = await askDoctor(run);
    stage.ends.push(`${Object.values(damage).join(' ')}: doctor ${first.isClean ? 'is content' : 'warns'}`);
    return { doctor: isMended ? await untilMended(scene, first) : first, endMs: await destroy(run.site) };
  }, 'slow');
  // The doctor lets the agent mend a hole, which would hide a figure that is too low.
  if (doctor.hasHole) await removeFilesSince(bucket.directory, doctor.askedAtMs);

  const reader = await openLogSite(stage, { members: 1, login: 'none', bucket, formerAgents });
  const kit = await askKit({ ...scene, run: reader }, endMs);
  const seen = await seePoint(reader, reader.site.lab.host(0), 'now', { bucket });
  const revision = isRefusal(seen) ? 0 : seen.state.revision;
  const faults = revision > 1 ? faultsOf(writers.record, 'now', seen) : [];
  for (const [name, stated] of Object.entries({ doctor, 'kit check': kit })) {
    const excess = writers.record.lossSeconds(revision, stated.untilMs);
    if (excess > SLACK_SECONDS) faults.push(`${excess} s more are lost than ${name} stated`);
    if (isMended && !isGood(stated))
      faults.push(`without a damage left, ${name} states ${JSON.stringify(stated)}`);
  }
  stage.violations.push(...faults.map((message) => ({ check: 9 as const, message })));
  const lost = writers.record.lossSeconds(revision, endMs).toFixed(1);
  stage.ends.push(
    `${isMended ? 'mended, ' : ''}doctor ${doctor.seconds} s, kit ${kit.seconds} s, lost ${lost} s`,
  );
}

function isGood({ isClean, seconds }: Statement): boolean {
  return isClean && seconds <= MOST_STATED_SECONDS;
}

async function openScene(stage: Stage, seed: number, isOld: boolean): Promise<Scene> {
  const damage = DAMAGES[(seed - 1) % DAMAGES.length] ?? { where: 'store', how: 'spare' };
  const bucket = await (seed % 5 === 3 && damage.how !== 'fill' ? openBucket(stage) : openShare(stage));
  const directoryOf = (host: LabHost | undefined): string =>
    damage.where === 'store' ? bucket.directory : join(host?.directory ?? '', 'state/snapshots');
  const beforeStart = async ([host]: readonly LabHost[]): Promise<void> => {
    if (damage.how !== 'fill') return;
    await mkdir(directoryOf(host), { recursive: true });
    stage.cleanups.push(await mountSmallDisk(directoryOf(host), 400));
  };
  const run = await openLogSite(stage, {
    members: seed % 4 === 3 ? 3 : 1,
    login: 'none',
    isOld,
    bucket,
    beforeStart,
  });
  const host = run.site.lab.host(0);
  const formerAgents = await agentsOf(host);
  await writeFile(
    kitOf(bucket),
    recoveryText(host.name, await readFile(host.configFile, 'utf8'), formerAgents),
  );
  return { run, bucket, damage, directory: directoryOf(host), formerAgents };
}

function kitOf({ identityFile }: Bucket): string {
  return join(dirname(identityFile), 'recovery.yaml');
}

async function askDoctor(
  run: Run,
): Promise<Statement & { readonly hasHole: boolean; readonly askedAtMs: number }> {
  const { lab } = run.site;
  const askedAtMs = Date.now();
  const { hosts } = await lab.ask(lab.host(0), 'doctor', { all: true });
  const checks = hosts.flatMap((host) => host.checks).filter(({ id }) => /^snapshots\.(log|loss)$/.test(id));
  for (const { status, found } of checks) run.note(`doctor: ${status} ${found}`);
  const { seconds = Infinity } = clusterAtRisk(checks);
  return {
    askedAtMs,
    seconds,
    untilMs: Math.max(0, askedAtMs - seconds * 1000),
    isClean: checks.every(({ status }) => status === 'ok'),
    hasHole: checks.some(({ atRisk }) => atRisk?.hasHole === true),
  };
}

async function untilMended(
  { run, damage, directory }: Scene,
  first: Awaited<ReturnType<typeof askDoctor>>,
): ReturnType<typeof askDoctor> {
  if (damage.how === 'spare') return first;
  await makeRoom(directory);
  let last = first;
  while (!isGood(last) && Date.now() < first.askedAtMs + MENDED_WITHIN_MS)
    last = await sleep(3000).then(() => askDoctor(run));
  return last;
}

async function askKit({ run, bucket }: Scene, endMs: number): Promise<Statement> {
  const login = bucket.credentialsFile === undefined ? '' : ` --s3-credentials ${bucket.credentialsFile}`;
  const command = `lifeboat -o json kit check ${kitOf(bucket)} --identity-file ${bucket.identityFile}${login}`;
  const { stdout, exitCode } = await type(run, run.site.lab.host(0), command);
  const untilMs = Date.parse(/"until": ?"([^"]+)"/.exec(stdout)?.[1] ?? '') || 0;
  return {
    untilMs,
    seconds: untilMs === 0 ? Infinity : Math.ceil((endMs - untilMs) / 1000),
    isClean: exitCode === 0,
  };
}

async function removeFilesSince(directory: string, sinceMs: number): Promise<void> {
  for (const file of await filesMatching(directory, /^(log|snapshots)\//))
    if ((await stat(file)).mtimeMs > sinceMs) await rm(file);
}
