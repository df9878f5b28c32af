import { createWriteStream } from 'node:fs';
import { chmod, lstat, mkdir, mkdtemp, readlink, rm, stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { AgentError } from '../../../base/agent-error.ts';
import { namesIn, pathExists } from '../../../base/files/directories.ts';
import { PARTIAL_SUFFIX, renameDurably } from '../../../base/files/durable-file.ts';
import { OneAtATime } from '../../../base/one-at-a-time.ts';
import { runCheckedCommand } from '../../../base/run-command.ts';
import { adoptTree } from '../../../etcd/data-directory/ownership.ts';
import type { ContainerFacts } from '../../../formats/container-inspect.ts';
import { etcdVersion } from '../../discovery/etcd-version.ts';
import { PROGRAM_DIRECTORIES } from '../../discovery/image-program.ts';
import type { KeptProgram } from '../../discovery/kept-program.ts';
import { IMAGE_PROGRAMS } from '../../discovery/other-user.ts';
import { launchInside } from './container-facts.ts';
import type { Container } from './container.ts';

const UNPACK_TIMEOUT_MS = 60_000;
const MAX_PATHS = 32;
const copying = new OneAtATime();

/**
 * Returns a copy of the etcd in the image of a container, and makes it if there is none. While the
 * container or its engine is away, returns the last copy.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND`, `SUPERVISOR_FAILED`, and the errors of `etcdVersion`.
 */
export async function keepImageProgram(
  container: Container,
  stateDir: string,
  signal: AbortSignal,
): Promise<KeptProgram> {
  const root = join(stateDir, IMAGE_PROGRAMS);
  const image = await container.require(signal).then(
    (facts) => copying.run(() => copyOnce(container, { facts, root }, signal)),
    async (error: unknown) => {
      const last = (await namesIn(root)).find((name) => !name.includes(PARTIAL_SUFFIX));
      if (last === undefined) throw error;
      return last;
    },
  );
  const path = join(root, image, 'etcd');
  return { path, version: (await etcdVersion({ etcdPath: path, searchPath: '' }, signal)) ?? '' };
}

async function copyOnce(
  container: Container,
  { facts, root }: { readonly facts: ContainerFacts; readonly root: string },
  signal: AbortSignal,
): Promise<string> {
  if (await pathExists(join(root, facts.Image, 'etcd'))) return facts.Image;
  await mkdir(root, { recursive: true, mode: 0o700 });
  const others = await namesIn(root);
  const partial = await mkdtemp(join(root, PARTIAL_SUFFIX));
  try {
    await download(container, { paths: pathsOfEtcd(facts), to: partial }, signal);
    await chmod(join(partial, 'etcd'), 0o755);
    await adoptTree(partial, await stat(root), 0o755);
    for (const name of others) await rm(join(root, name), { recursive: true, force: true });
    await renameDurably(partial, join(root, facts.Image));
    return facts.Image;
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

function pathsOfEtcd(facts: ContainerFacts): Set<string> {
  const {
    argv: [program = ''],
    environment,
    workingDirectory = '/',
  } = launchInside(facts);
  const named = program.endsWith('/etcd') ? [resolve(workingDirectory, program)] : [];
  const directories = [...(environment['PATH']?.split(':') ?? []), ...PROGRAM_DIRECTORIES];
  return new Set([...named, ...directories.map((directory) => join('/', directory, 'etcd'))]);
}

async function download(
  container: Container,
  { paths, to }: { readonly paths: Set<string>; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const [archive, program] = [join(to, 'archive.tar'), join(to, 'etcd')];
  const save = (body: IncomingMessage): Promise<true> =>
    pipeline(body, createWriteStream(archive)).then(() => true);
  for (const path of paths) {
    if ((await container.readArchive(path, save, signal)) !== true) continue;
    const unpack = [
      '-xf',
      archive,
      '-C',
      to,
      '--no-same-owner',
      '--no-same-permissions',
      '--no-recursion',
      'etcd',
    ];
    await runCheckedCommand('tar', unpack, { signal, timeoutMs: UNPACK_TIMEOUT_MS });
    await rm(archive);
    const found = await lstat(program);
    if (found.isFile()) return;
    // On the host, a link would lead to a file of the host.
    if (found.isSymbolicLink() && paths.size < MAX_PATHS)
      paths.add(resolve(dirname(path), await readlink(program)));
    await rm(program, { recursive: true });
  }
  const advice = 'Install the same version of etcd on this host, and set `etcd.binary`';
  throw new AgentError('COMMAND_NOT_FOUND', `${container.title} has no program etcd in its PATH. ${advice}`);
}
