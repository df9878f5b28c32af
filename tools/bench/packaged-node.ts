import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fetchNodeRuntime } from '../../packaging/fetch-node-runtime.ts';
import { shellWord } from '../../src/base/text/shell-word.ts';
import { runNodeText } from '../../src/host/install/install-layout.ts';

/**
 * Unpacks the Node of the packages for this machine below `directory`.
 *
 * @returns The path of a script that runs it with the settings of the packages.
 */
export async function packagedNode(directory: string): Promise<string> {
  const { program } = await fetchNodeRuntime(process.arch === 'arm64' ? 'arm64' : 'x64', directory);
  const script = join(directory, 'packaged-node');
  // Root's commands have a cache of compiled code. An agent that runs as etcd's user has none.
  const cache = `[ "$2" = agent ] || export NODE_COMPILE_CACHE=${shellWord(join(directory, 'code'))}`;
  await writeFile(script, `#!/bin/sh\n${cache}\n${runNodeText(shellWord(program), '"$@"')}`, { mode: 0o755 });
  return script;
}
