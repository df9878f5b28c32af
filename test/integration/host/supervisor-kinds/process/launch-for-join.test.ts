import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Config } from '../../../../../src/host/config/sections/config-schema.ts';
import { configuredKind } from '../../../../../src/host/supervisor-kinds/configured-kind.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;

async function optionsFor(command: readonly string[], stateDir: string) {
  const config = { agent: { stateDir }, supervisor: { kind: 'process', command } } as unknown as Config;
  return await configuredKind(config).launchForJoin(NEVER);
}

async function writeScript(directory: string, command: string): Promise<string> {
  const path = join(directory, 'start.sh');
  await writeFile(path, `#!/bin/sh\n${command}\n`);
  await chmod(path, 0o755);
  return path;
}

test('a start script that ignores its arguments is refused before a member is removed', async () => {
  await using directory = await temporaryDirectory();
  const script = await writeScript(directory.path, 'exec etcd --name h1');
  await expect(optionsFor([script], directory.path)).rejects.toMatchObject({ code: 'JOIN_UNSUPPORTED' });
});

test('a start script that passes its arguments is used', async () => {
  await using directory = await temporaryDirectory();
  const script = await writeScript(directory.path, 'exec etcd --name h1 "$@"');
  await expect(optionsFor([script], directory.path)).resolves.toMatchObject({ launch: { argv: [script] } });
});

test.each([
  ['sh', '-c', 'exec etcd'],
  ['sudo', '-u', 'etcd', 'etcd'],
  ['/usr/bin/nice', 'etcd'],
])('a command that starts with %s is refused before a member is removed', async (...command) => {
  await expect(optionsFor(command, '/')).rejects.toMatchObject({ code: 'JOIN_UNSUPPORTED' });
});
