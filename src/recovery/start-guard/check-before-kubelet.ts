import { basename, join } from 'node:path';
import { memberPathsOf } from '../../etcd/data-directory/paths.ts';
import { hasLog } from '../../etcd/wal/records/wal-entries.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import { LineageStore } from '../../health/history/lineage-store.ts';
import { isFoundedAgain, isFoundedAlone } from '../../health/member-data/founded-alone.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { SupervisorContext } from '../../host/supervisor/supervisor.ts';
import { OwnLog } from './own-log.ts';
import { StartMarks } from './start-marks.ts';

/**
 * Fences a node that has lost its data, before its kubelet starts etcd. Needs no agent, and asks no
 * peer. The agent lifts the fence when the data is back.
 *
 * @returns Whether etcd stays stopped for lost data.
 * @throws {AgentError} `STATE_DAMAGED`. Also throws the file system's error.
 */
export async function checkBeforeKubelet(
  config: Config,
  context: SupervisorContext,
  signal: AbortSignal,
): Promise<boolean> {
  const { kubelet } = configuredKind(config);
  if (kubelet === undefined || !(await hasLostData(config, signal)) || (await kubelet.usesOtherData()))
    return false;
  const since = new Date(context.clock.now()).toISOString();
  return await kubelet.fenceBeforeStart({ by: LOST_DATA, since, stopped: true }, context);
}

async function hasLostData({ agent: { stateDir }, etcd }: Config, signal: AbortSignal): Promise<boolean> {
  // Only the agent's own unit gets the path of its cache directory from systemd.
  const marks = new StartMarks(etcd, { stateDir, cacheDir: join('/var/cache', basename(stateDir)) });
  if ((await marks.evidenceOfData()) === undefined) return false;
  const history = await LineageStore.open(stateDir);
  const { record } = history;
  // The agent forgets the log after `kubeadm reset`, and for `member start --new-cluster`.
  if (record.clusterId !== undefined && record.logStart === undefined) return false;
  const files = memberPathsOf(etcd);
  if (!(await hasLog(files.wal))) return true;
  const ownLog = new OwnLog(etcd, history);
  if (await ownLog.isBlank()) return !(await ownLog.isOfNewMember(await marks.lastMemberId()));
  return (await isFoundedAgain(files.wal, record, signal)) && (await isFoundedAlone(files, etcd, signal));
}
