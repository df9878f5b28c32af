import { mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa, ExecaError } from 'execa';
import { renameDurably, syncDirectory } from '../../src/base/files/durable-file.ts';
import { ETCD_PROGRAMS, isBuilt, pinnedReleases, programsOf, type EtcdRelease } from './etcd-releases.ts';

// `npm run etcd:build [-- 3.5 3.6 3.7]` builds newer releases than Debian's from etcd's published
// Go modules.

const PARTIAL = '.partial';

/** The Go module of each program. */
const PACKAGES = { etcd: 'server', etcdctl: 'etcdctl', etcdutl: 'etcdutl' } as const;

const USAGE = `npm run etcd:build [-- MINOR…]

Builds etcd, etcdctl and etcdutl of the pinned releases (${pinnedReleases()
  .map(({ version }) => version)
  .join(', ')}), or of those minor releases alone,
into the cache of the user. Skips releases that are already built.
`;

function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** @throws {Error} With the available releases, if a release is unknown. */
function chosenReleases(minors: readonly string[]): EtcdRelease[] {
  const releases = pinnedReleases();
  const unknown = minors.find((wanted) => !releases.some(({ minor }) => minor === wanted));
  if (unknown !== undefined) {
    const known = releases.map(({ minor }) => minor).join(', ');
    throw new Error(`no release of etcd ${unknown} is pinned: there are ${known}`);
  }
  return releases.filter(({ minor }) => minors.length === 0 || minors.includes(minor));
}

/** @throws {Error} If Go is not installed. */
async function requireGo(): Promise<void> {
  try {
    await execa('go', ['version']);
  } catch (error) {
    if (!(error instanceof ExecaError && error.code === 'ENOENT')) throw error;
    throw new Error(
      'there is no Go toolchain in PATH (`go`), and etcd is built by it. Install Go, or point LIFEBOAT_ETCD_BIN to a directory with etcd, etcdctl and etcdutl.',
      { cause: error },
    );
  }
}

/** Builds, syncs and tests a release in a temporary directory, and then renames the directory. */
async function build(release: EtcdRelease): Promise<void> {
  const partial = `${release.directory}.${process.pid}${PARTIAL}`;
  await mkdir(join(partial, 'bin'), { recursive: true });
  try {
    for (const program of ETCD_PROGRAMS) await buildProgram(release, program, join(partial, 'bin', program));
    await writeFile(join(partial, 'pin'), release.pin, { flush: true });
    for (const directory of [join(partial, 'bin'), partial]) await syncDirectory(directory);
    await publish(partial, release);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

async function buildProgram(release: EtcdRelease, program: keyof typeof PACKAGES, to: string): Promise<void> {
  const source = `go.etcd.io/etcd/${PACKAGES[program]}/v3`;
  // With -mod=readonly, the build fails if the hash of a module is missing in go.sum or different.
  await execa('go', ['build', '-mod=readonly', '-trimpath', '-ldflags', '-s -w', '-o', to, source], {
    cwd: release.moduleDirectory,
    env: { CGO_ENABLED: '0', GOWORK: 'off', GOFLAGS: '-buildvcs=false' },
    stdout: 'inherit',
    stderr: 'inherit',
  });
  await using file = await open(to, 'r');
  await file.sync();
  const { stdout } = await execa(to, [program === 'etcd' ? '--version' : 'version']);
  if (!stdout.includes(release.version))
    throw new Error(`${program} was built as ${stdout}, not ${release.version}`);
}

async function publish(partial: string, release: EtcdRelease): Promise<void> {
  if (isBuilt(release)) return;
  const replaced = `${partial}.replaced${PARTIAL}`;
  try {
    await rename(release.directory, replaced);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  try {
    await renameDurably(partial, release.directory);
  } catch (error) {
    // Another process may have finished the same build first.
    if (!isBuilt(release)) throw error;
  }
  await rm(replaced, { recursive: true, force: true });
}

/** Removes leftovers of killed builds. */
async function sweep(cache: string): Promise<void> {
  for (const name of await readdir(cache)) {
    const pid = /^etcd-.*\.(\d+)\.partial(\.replaced\.partial)?$/.exec(name)?.[1];
    if (pid !== undefined && !isAlive(Number(pid)))
      await rm(join(cache, name), { recursive: true, force: true });
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

async function main(args: readonly string[]): Promise<void> {
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(USAGE);
    return;
  }
  for (const release of chosenReleases(args)) {
    if (!isBuilt(release)) {
      await requireGo();
      await mkdir(dirname(release.directory), { recursive: true });
      await sweep(dirname(release.directory));
      say(`building etcd ${release.version} from its Go modules (a minute or so)`);
      await build(release);
    }
    process.stdout.write(`etcd ${release.version}  ${programsOf(release)}\n`);
  }
  say('To use one: LIFEBOAT_ETCD_BIN=<directory> npm test. All of them: npm run test:matrix.');
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  say(error instanceof Error ? error.message : String(error));
  process.exitCode = 1;
}
