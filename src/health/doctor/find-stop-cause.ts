import { pathExists } from '../../base/files/directories.ts';
import { memberDirOf } from '../../etcd/data-directory/paths.ts';
import type { Config } from '../../host/config/config-schema.ts';
import type { EtcdState, Supervisor } from '../../host/supervisor/supervisor.ts';
import type { EmptyStart } from '../assessment/assess-empty-start.ts';
import { explainStoppedEtcd, stoppedEtcdText, type StoppedEtcd } from '../assessment/explain-stopped-etcd.ts';

/** Finds out why the etcd of this host is not running, and which command helps. */
export async function findStopCause(
  { etcd, mesh, supervisor: settings }: Config,
  supervisor: Pick<Supervisor, 'heldBy' | 'fencedBy'>,
  state: EtcdState,
  emptyStart?: EmptyStart,
): Promise<StoppedEtcd> {
  return explainStoppedEtcd({
    state,
    heldBy: await supervisor.heldBy(),
    fence: await supervisor.fencedBy(),
    missingPath: await missingPathIn(etcd.dataDir),
    emptyStart,
    hasPeers: mesh.peers.length > 0,
    ...commandsFor(settings),
  });
}

/** Returns the cause and the next command in one line. */
export async function stopCauseText(...found: Parameters<typeof findStopCause>): Promise<string> {
  return stoppedEtcdText(await findStopCause(...found));
}

async function missingPathIn(dataDir: string): Promise<string | undefined> {
  for (const path of [dataDir, memberDirOf(dataDir)]) {
    // A path that this user cannot read may exist.
    if (!(await pathExists(path).catch(() => true))) return path;
  }
  return undefined;
}

/** Returns the commands that start etcd and that show why it failed. */
export function commandsFor(settings: Config['supervisor']): {
  startCommand: string;
  logCommand: string;
} {
  switch (settings.kind) {
    case 'systemd':
      return {
        startCommand: `systemctl start ${settings.unit}`,
        logCommand: `journalctl -u ${settings.unit} -n 50`,
      };
    case 'process':
      // The agent starts etcd by itself, unless an operation stopped it.
      return { startCommand: 'lifeboat restore status', logCommand: `tail -n 50 ${settings.logFile}` };
    case 'command':
      return { startCommand: settings.start.join(' '), logCommand: settings.status.join(' ') };
  }
}
