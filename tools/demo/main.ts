import { mkdtempSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Cleanup } from './cleanup.ts';
import { Output } from './output.ts';
import { runDemo } from './run-demo.ts';
import { describeKeptCluster } from './kept-cluster.ts';

const USAGE = `npm run demo [-- [--verbose] [--keep]]

Three etcd members on this machine lose keys, and then quorum. lifeboat restores both.

  --verbose  show every command with its complete output
  --keep     leave the restored cluster and its web page running
`;

// `exit`, because open connections would keep the process running.
process.exit(await main());

async function main(): Promise<number> {
  const options = readOptions();
  if (typeof options === 'number') return options;
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'lifeboat-demo-')));
  const cleanup = new Cleanup(directory);
  const output = new Output(options.verbose);
  try {
    const lab = await runDemo(directory, output);
    if (options.keep) await describeKeptCluster(lab, { directory, stopPid: cleanup.pid }, output);
    await cleanup.request(options.keep ? 'keep' : 'remove');
    return 0;
  } catch (error) {
    output.failure(`The demo failed. ${error instanceof Error ? error.message : String(error)}`);
    output.line(`The logs are in ${directory}/h*/agent.log and ${directory}/h*/state/etcd.log`);
    await cleanup.request('keep-files');
    return 1;
  }
}

/** Returns the exit status if the demo must not run. */
function readOptions(): { readonly verbose: boolean; readonly keep: boolean } | number {
  const flag = { type: 'boolean', default: false } as const;
  try {
    const { values } = parseArgs({ options: { verbose: flag, keep: flag, help: flag } });
    if (!values.help) return values;
    process.stdout.write(USAGE);
    return 0;
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    return 2;
  }
}
