import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogStatus } from '../../src/formats/log/log-status.ts';
import type { LabCluster } from '../../test/support/lab-cluster.ts';
import { until } from '../../test/support/until.ts';
import { recordingOutputs, type Used } from './use-cluster.ts';

/** The file that each snapshot includes. */
export const INCLUDED = { name: 'included.txt', text: 'an included file\n' };
/** The only key. At revision N, its value is `value N`. */
export const COUNTER = 'counter';
/** The revision of which the host has a point. All later revisions are only in pieces. */
export const POINT_REVISION = 3;
export const LAST_REVISION = 6;

/**
 * Writes the included file into `directory`, and returns the keys of `snapshots` for it and the
 * log.
 */
export async function logSettings(directory: string): Promise<Record<string, unknown>> {
  const included = join(directory, INCLUDED.name);
  await writeFile(included, INCLUDED.text, { mode: 0o600 });
  return { log: { everySeconds: 1 }, include: [included] };
}

/**
 * Types the commands of the log and of included files, on a new cluster of one host.
 *
 * @param store - The directory of the off-site store. It has all writes at the end.
 */
export async function useLog(lab: LabCluster, store: string): Promise<Used['outputs']> {
  const host = lab.host(0);
  const outputs: Used['outputs'] = {};
  const json = recordingOutputs(lab, outputs);
  const write = async (revision: number): Promise<void> => {
    await lab.ctl(host, 'put', COUNTER, `value ${revision}`);
    await until(`revision ${revision} in the store`, async () => {
      const names = await readdir(join(store, 'log'), { recursive: true });
      return names.some((name) => name.split('_').at(-2) === String(revision));
    });
  };
  await lab.untilHealthy();
  await write(2);
  const { id } = (await lab.json<{ manifest: { id: string } }>(host, 'snapshot', 'save')).manifest;
  await lab.json(host, 'snapshot', 'push', id);
  for (let revision = 3; revision <= LAST_REVISION; revision += 1) await write(revision);
  const point = ['--revision', String(POINT_REVISION)];
  await json('changes', 'changes');
  await json('fetch-point', 'snapshot', 'fetch', ...point);
  await json('plan-point', 'restore', 'plan', '--discard-current', ...point);
  await json('files', 'snapshot', 'files', id);
  await json('restore-files', 'snapshot', 'restore-files', id, '--dry-run');
  await until('covered times in the status', async () => {
    const { log } = await json<{ log?: LogStatus }>('status-log', 'status');
    return log?.covered?.[0] !== undefined && log.storeLacksBase === false;
  });
  return outputs;
}
