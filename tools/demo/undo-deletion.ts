import { setTimeout as sleep } from 'node:timers/promises';
import { momentText } from '../../src/base/text/moment-text.ts';
import type { LabHost } from '../../test/support/lab-cluster.ts';
import type { Output } from './output.ts';
import { typeCommand } from './type-command.ts';

/** The list has whole seconds, so one second before its time can be two before the deletion. */
const REST_MS = 3000;
const DELETION = /^(\S+) +\d+ +DELETE /;

/**
 * Deletes all keys with a prefix, finds the moment, and restores them from one second earlier.
 *
 * @throws {Error} with the output of a command that fails.
 */
export async function deleteAndBringBack(host: LabHost, prefix: string, output: Output): Promise<void> {
  const type = async (commandLine: string, shown?: RegExp): Promise<string> => {
    const { exitCode, text } = await typeCommand(host, commandLine, output, (lines) =>
      lines.find((line) => shown?.test(line)),
    );
    if (exitCode !== 0) throw new Error(`${commandLine} failed: ${text}`);
    return text;
  };
  await sleep(REST_MS);
  await type(`etcdctl del --prefix ${prefix}`);
  const list = await type(`lifeboat changes --prefix ${prefix} --since 1h`, DELETION);
  const time = new RegExp(DELETION, 'm').exec(list)?.[1];
  if (time === undefined) throw new Error(`the list lacks the time of the deletion: ${list}`);
  const before = momentText(Date.parse(time) - 1000);
  await type(`lifeboat snapshot restore-keys --prefix ${prefix} --at ${before} --yes`);
}
