import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { builtEtcd } from '../../../tools/programs/provide-etcd.ts';
import { etcdBinary } from '../../support/etcd/etcd-binaries.ts';

/** The programs of one release of etcd. */
export interface Release {
  /** 6 for etcd 3.6. */
  readonly minor: number;
  readonly etcd: string;
}

export const OLDEST_MINOR = 4;
export const NEWEST_MINOR = 7;

/** Returns the release of the other tests. */
export async function testedRelease(): Promise<Release> {
  return await releaseAt(etcdBinary('etcd'));
}

/** The oldest release is that of the system. The others are pinned. */
export async function releaseOf(minor: number): Promise<Release> {
  if (minor > OLDEST_MINOR) {
    const built = await builtEtcd(`3.${minor}`);
    if ('missing' in built) throw new Error(`etcd ${built.version} is missing: ${built.missing}`);
    return { minor, etcd: join(built.directory ?? '', 'etcd') };
  }
  const { stdout } = await execa('/bin/sh', ['-c', 'command -v etcd'], { reject: false });
  const release = await releaseAt(stdout || etcdBinary('etcd'));
  if (release.minor !== minor) throw new Error(`PATH has no etcd 3.${minor}`);
  return release;
}

async function releaseAt(etcd: string): Promise<Release> {
  const { stdout } = await execa(etcd, ['--version']);
  return { minor: Number(/etcd Version: 3\.(\d+)/.exec(stdout)?.[1]), etcd };
}

/** Runs the `snapshot restore` that comes with an etcd. */
export async function runRestoreTool(etcd: string, path: string, flags: readonly string[]): Promise<void> {
  const tool = existsSync(join(dirname(etcd), 'etcdutl')) ? 'etcdutl' : 'etcdctl';
  await execa(join(dirname(etcd), tool), ['snapshot', 'restore', path, ...flags]);
}
