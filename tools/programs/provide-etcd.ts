import { execa } from 'execa';
import { etcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { cacheRoot, isBuilt, pinnedReleases, programsOf } from './etcd-releases.ts';
import { isS3ServerBuilt, pinnedS3Server } from './s3-server-release.ts';

/** An etcd to test with, or why there is none. */
export type ProvidedEtcd =
  | { readonly version: string; readonly directory: string | undefined }
  | { readonly version: string; readonly missing: string };

/** What PATH has. */
export async function systemEtcd(): Promise<ProvidedEtcd> {
  const { stdout } = await execa(etcdBinary('etcd'), ['--version']);
  const version = /etcd Version: (\S+)/.exec(stdout)?.[1] ?? 'unknown';
  return { version: `${version} (system)`, directory: undefined };
}

/** The pinned release of that minor, built where it is not and Go is there. @throws {Error} when the build fails. */
export async function builtEtcd(minor: string): Promise<ProvidedEtcd> {
  const release = pinnedReleases().find((pinned) => pinned.minor === minor);
  if (release === undefined) throw new Error(`no release of etcd ${minor} is pinned`);
  const { version } = release;
  if (!isBuilt(release)) {
    if (!(await hasGo())) return { version, missing: 'no Go toolchain to build it' };
    await execa('npm', ['run', '--silent', 'etcd:build', '--', minor], {
      stdin: 'ignore',
      stdout: 'inherit',
      stderr: 'inherit',
    });
  }
  return { version, directory: programsOf(release) };
}

/** Builds the S3 server of the tests if Go is there. Without it, they are skipped, and their names say so. */
export async function provideS3Server(): Promise<void> {
  if (await hasGo())
    await execa('npm', ['run', '--silent', 's3:build'], {
      stdin: 'ignore',
      stdout: 'inherit',
      stderr: 'inherit',
    });
}

/** Returns why etcd or the S3 server can be neither taken from the cache nor built. */
export async function whyNotBuildable(): Promise<string | undefined> {
  const server = pinnedS3Server();
  const missing = [
    ...pinnedReleases().flatMap((release) => (isBuilt(release) ? [] : [`etcd ${release.version}`])),
    ...(isS3ServerBuilt(server) ? [] : [`the S3 server versitygw ${server.version}`]),
  ];
  if (missing.length === 0 || (await hasGo())) return undefined;
  return `there is no \`go\` in PATH, and ${cacheRoot()} lacks ${missing.join(', ')}. Install Go 1.26 or newer.`;
}

async function hasGo(): Promise<boolean> {
  const { failed } = await execa('go', ['version'], { reject: false });
  return !failed;
}
