// Prepares a machine for the demo, the tests and the benchmarks: installs dependencies and etcd,
// and builds. Plain JavaScript without dependencies, because it runs before they are installed.
// With `--for-npm`, it is npm's script `prepare`, which builds the program for a package.
import { execFileSync } from 'node:child_process';
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sourceRelease } from '../packaging/source-release.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const quiet = process.argv.includes('--quiet');
const RETRY_PAUSES_SECONDS = [5, 20];

/** Announces a slow step. Prints nothing if the machine is already prepared. */
function say(text) {
  console.error(text);
}

function run(file, args, options = {}) {
  try {
    execFileSync(file, args, { cwd: root, stdio: quiet ? 'pipe' : 'inherit', ...options });
  } catch (error) {
    throw new Error([error.message, error.stdout, error.stderr].filter(Boolean).join('\n'), { cause: error });
  }
}

/** A mirror can fail for a moment, and on a new machine another program can hold apt's lock. */
function download(step) {
  for (const pauseSeconds of RETRY_PAUSES_SECONDS) {
    try {
      return step();
    } catch (error) {
      if (error.cause?.code === 'ENOENT') throw error;
      say(`${error.message.split('\n')[0]}. Trying again in ${pauseSeconds} s`);
      run('sleep', [String(pauseSeconds)]);
    }
  }
  return step();
}

/** Whether the target is newer than its sources. */
function isCurrent(target, sources) {
  if (!existsSync(target)) return false;
  const made = statSync(target).mtimeMs;
  return sources.every((source) => newestIn(source) <= made);
}

function newestIn(path) {
  const own = statSync(path);
  if (!own.isDirectory()) return own.mtimeMs;
  return readdirSync(path).reduce((newest, name) => Math.max(newest, newestIn(join(path, name))), 0);
}

const installed = join(root, 'node_modules', '.package-lock.json');

/** npm passes its options to scripts, for example those of `npm install --global` and `npm pack --dry-run`. */
const INTO_CHECKOUT = ['--global=false', '--location=project', '--include=dev', '--dry-run=false'];

function installDependencies() {
  if (isCurrent(installed, [join(root, 'package-lock.json')])) return;
  say('installing dependencies (npm ci)');
  download(() => run('npm', ['ci', '--no-audit', '--no-fund', ...INTO_CHECKOUT]));
}

function isExecutable(path) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Unpacks Debian's packages without installing them, because etcd-server would start a service. */
function provideEtcd() {
  if (process.env.LIFEBOAT_ETCD_BIN !== undefined) return;
  const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'etcd-lifeboat', 'etcd-debian');
  const directories = [...(process.env.PATH ?? '').split(delimiter), join(cache, 'usr', 'bin')];
  const has = (name) => directories.some((directory) => isExecutable(join(directory, name)));
  if (has('etcd') && (has('etcdctl') || has('etcdutl'))) return;
  say(`unpacking Debian's etcd packages into ${cache.replace(homedir(), '~')}`);
  rmSync(cache, { recursive: true, force: true });
  mkdirSync(cache, { recursive: true });
  try {
    downloadPackages(cache);
  } catch {
    // New machines often have no package lists yet.
    download(() => {
      run('apt-get', ['update', '-qq']);
      downloadPackages(cache);
    });
  }
  for (const name of readdirSync(cache).filter((entry) => entry.endsWith('.deb'))) {
    run('dpkg-deb', ['-x', join(cache, name), cache]);
    rmSync(join(cache, name));
  }
  if (!has('etcd'))
    throw new Error('etcd is not installed and the download failed. Install etcd 3.4 or newer');
}

function downloadPackages(cache) {
  // apt-get may warn that its sandbox user cannot write to this directory. The download still
  // works.
  run('apt-get', ['download', 'etcd-server', 'etcd-client'], { cwd: cache });
}

/** A commit changes the release, and no source file. */
function hasRelease(program) {
  return readFileSync(program, 'latin1').includes(JSON.stringify(sourceRelease(root).release));
}

function build() {
  const sources = ['src', 'packaging', 'package.json', 'tsconfig.json'].map((name) => join(root, name));
  const program = join(root, 'dist', 'main.js');
  if (isCurrent(program, sources) && hasRelease(program)) return;
  say('building (npm run build)');
  run('npm', ['run', '--silent', ...INTO_CHECKOUT, 'build']);
}

/**
 * npm runs `prepare` for `npm pack`, for an installation from git, and after `npm ci` and `npm install` in a checkout.
 * The first two can find no dependencies. No other script runs for git, so `prepack` is no alternative.
 */
function prepareForNpm() {
  const command = process.env.npm_command;
  // It needs no program, and `installDependencies` calls it.
  if (command === 'ci') return;
  // `npm install` in a checkout has just installed them, and writes package-lock.json last.
  if (command === 'pack' || !existsSync(installed)) installDependencies();
  build();
}

function prepareForTests() {
  installDependencies();
  provideEtcd();
  build();
}

try {
  if (process.argv.includes('--for-npm')) prepareForNpm();
  else prepareForTests();
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
