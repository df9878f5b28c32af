import { validateCron } from '../../backup/schedule/validate-cron.ts';
import { uncheckedSettings } from '../../host/config/command-checks.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { readEtcdFile } from '../../host/config/read-etcd-file.ts';
import type { Session } from '../session.ts';
import { formatFields, indent } from '../terminal/table.ts';

/** Prints the settings in the configuration file. Throws the errors of `loadConfig`. */
export async function checkConfig(session: Session): Promise<void> {
  const file = session.configFile;
  const config = await session.readConfig({ scheduleProblem: validateCron, toleratesMixture: false });
  const unseen = uncheckedSettings(config, await readEtcdFile(config.supervisor));
  session.print({ file, valid: true, config, ...(unseen === undefined ? {} : { notCompared: unseen }) }, () =>
    configText(file, config, unseen),
  );
}

function configText(file: string, config: Config, unseen: string | undefined): string[] {
  const { agent, etcd, supervisor, mesh, snapshots } = config;
  return [
    `${file} is valid`,
    ...indent(
      formatFields([
        ['agent', agent.name],
        ['etcd', `${etcd.memberName} at ${etcd.endpoint}, data in ${etcd.dataDir}`],
        ['supervisor', supervisor.kind],
        ['not compared', unseen === undefined ? undefined : `section etcd: ${unseen}`],
        [
          'peers',
          `${mesh.peers.map((peer) => peer.name).join(', ') || 'none'}${mesh.tls?.isPinned === true ? ', known by their keys' : ''}`,
        ],
        [
          'snapshots',
          `${keepText(snapshots.keep)} in ${snapshots.directory}, ${snapshots.schedule?.cron ?? 'no schedule'}`,
        ],
        ['socket', agent.controlSocket],
      ]),
    ),
  ];
}

function keepText(keep: Config['snapshots']['keep']): string {
  return Object.entries(keep)
    .map(([rule, value]) => `${rule} ${value}`)
    .join(', ');
}
