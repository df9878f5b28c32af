import { shownRecipient } from '../../backup/offsite/store/copy-recipients.ts';
import { validateCron } from '../../backup/schedule/validate-cron.ts';
import { locationOf } from '../../backup/stores/remote/remote-settings.ts';
import { uncheckedSettings } from '../../host/config/load/command-checks.ts';
import { readEtcdFile } from '../../host/config/of-etcd/read-etcd-file.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { Session } from '../session.ts';
import { formatFields, indent, type Field } from '../terminal/table.ts';

/** Prints the settings in the configuration file. Throws the errors of `loadConfig`. */
export async function runConfigCheck(session: Session): Promise<void> {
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
        ...offsiteFields(snapshots.offsite),
        ['socket', agent.controlSocket],
      ]),
    ),
  ];
}

function offsiteFields(offsite: Config['snapshots']['offsite']): Field[] {
  if (offsite === undefined) return [['off-site', 'none']];
  const { s3, directory = { path: '' }, encryptTo, everyMinutes, keep, readOnly = false } = offsite;
  const location = locationOf(s3 === undefined ? { directory } : { s3 });
  const use = readOnly ? 'only read' : `every ${everyMinutes} minutes, ${keepText(keep)}`;
  return [
    ['off-site', `${location}, ${use}`],
    ['encrypted to', encryptTo.map(shownRecipient).join(', ') || 'nobody: the copies are plain'],
    ['bucket CA', s3?.caFile],
    ['credentials', s3 && (s3.credentialsFile ?? 'from the role of the host, or the environment')],
  ];
}

function keepText(keep: Config['snapshots']['keep']): string {
  return Object.entries(keep)
    .map(([rule, value]) => `${rule} ${value}`)
    .join(', ');
}
