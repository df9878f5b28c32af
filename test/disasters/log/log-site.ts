import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { identityFiles } from '../../../src/host/identity/own-identity.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { identityOf, makeKeys } from '../../support/lab-identity.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { startS3Server } from '../../support/stores/s3-server.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { History } from '../history.ts';
import type { LogScenario } from '../scenario.ts';
import { openSite, type SiteExtras } from '../site.ts';
import type { Run } from '../terminal.ts';

/** A run that has no hosts yet. */
export interface Stage extends Omit<Run, 'site'> {
  /** The main.js under test. */
  readonly program: string;
  /** Gets what ends the hosts and the bucket. */
  readonly cleanups: AsyncDisposable[];
}

/** A real bucket, and what the operator keeps outside of the cluster. */
export interface Bucket {
  /** The section `snapshots.offsite`. */
  readonly offsite: object;
  readonly identityFile: string;
  readonly credentialsFile?: string;
  /** An object is a file in it. */
  readonly directory: string;
  /** While this is set, the bucket closes each connection. */
  isAway: boolean;
}

export interface LogSiteOptions extends SiteExtras {
  readonly members: 1 | 3;
  readonly login: LogScenario['login'];
  readonly isOld?: boolean;
  readonly bucket?: Bucket;
  /** From `agentsOf`: these hosts are new, and have the recovery kit of a lost cluster. */
  readonly formerAgents?: string;
}

export async function openBucket(stage: Stage): Promise<Bucket> {
  const server = await startS3Server();
  const proxy = await new TcpProxy({
    targetPort: server.port,
    faultOf: () => (bucket.isAway ? { cutAfterBytes: 0 } : undefined),
  }).listen();
  stage.cleanups.push(server, proxy);
  const s3 = { ...server.settings, endpoint: proxy.url };
  const bucket: Bucket = {
    ...(await withKey(stage, { s3 }, server.bucketDirectory)),
    credentialsFile: s3.credentialsFile,
  };
  return bucket;
}

/** A mounted directory in place of the bucket. It costs the agents less CPU time, and is never away. */
export async function openShare(stage: Stage): Promise<Bucket> {
  const share = await temporaryDirectory(MOUNTED);
  stage.cleanups.push(share);
  const path = join(share.path, 'store');
  return await withKey(stage, { directory: { path } }, path);
}

async function withKey({ cleanups }: Stage, store: object, directory: string): Promise<Bucket> {
  const keys = await temporaryDirectory();
  cleanups.push(keys);
  const [identity, identityFile] = [await generateX25519Identity(), join(keys.path, 'backup.key')];
  await writeFile(identityFile, identity);
  const offsite = { ...store, encryptTo: [await identityToRecipient(identity)] };
  return { offsite, identityFile, directory, isAway: false };
}

/** Starts hosts with `snapshots.log` that know each other by their keys, as after `init` and `join`. */
export async function openLogSite(stage: Stage, options: LogSiteOptions): Promise<Run> {
  const {
    members,
    login,
    isOld = false,
    bucket,
    formerAgents,
    launcher,
    beforeStart,
    configure,
    ...extras
  } = options;
  const cluster = { members, login, isOld, hasSmallQuota: false, disaster: [] };
  const site = await openSite(cluster, stage.program, stage.cleanups, {
    ...extras,
    // Linux shares the CPU between sessions first. So the writers do not starve an agent's threads of low priority.
    launcher: (host) => ['setsid', ...(launcher?.(host) ?? [])],
    configure: ({ mesh = {}, snapshots, ...config }, host) => ({
      ...(configure?.(config, host) ?? config),
      mesh: { listen: mesh['listen'] },
      snapshots: { ...snapshots, log: { everySeconds: 1 }, offsite: bucket?.offsite },
    }),
    beforeStart: async (hosts) => {
      await makeKeys(hosts, formerAgents);
      await beforeStart?.(hosts);
    },
  });
  await site.untilLinked();
  const run = { ...stage, site };
  if (login === 'password' && formerAgents === undefined)
    await new History(run).play({ kind: 'enable-auth' });
  return run;
}

type Config = Record<string, Record<string, unknown>>;

/** Returns a configuration with another program for the member and for replays. */
export function withEtcd({ etcd, supervisor, ...config }: Config, binary: string): Config {
  const command = (supervisor?.['command'] as string[]).with(0, binary);
  return { ...config, etcd: { ...etcd, binary }, supervisor: { ...supervisor, command } };
}

/** Returns the list of agents in the recovery file of a host. */
export async function agentsOf(host: LabHost): Promise<string> {
  return await readFile(identityFiles(identityOf(host).stateDir).caFile, 'utf8');
}
