import { fetchNodeRuntime } from '../../packaging/fetch-node-runtime.ts';

/** Unpacks the Node of the packages for this machine below `directory`. Returns the path of the program. */
export async function packagedNode(directory: string): Promise<string> {
  const { program } = await fetchNodeRuntime(process.arch === 'arm64' ? 'arm64' : 'x64', directory);
  return program;
}
