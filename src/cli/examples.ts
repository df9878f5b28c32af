import type { Command } from 'commander';

/** A command line that works as it is written, apart from its IDs, names and paths. */
export interface Example {
  /** What it does, in the imperative. */
  readonly purpose: string;
  readonly commandLine: string;
}

const SNAPSHOT = '20261123T143000Z-h1-r1234-abc123';
const AGE_KEY = `age1${'x'.repeat(58)}`;
const RESTORE = '20261123T150000Z-a1b2c3';

/** By the words of the command. A unit test requires an entry for every command. */
const EXAMPLES: Readonly<Record<string, readonly (readonly [purpose: string, args: string])[]>> = {
  '': [
    ['Set up the first host', 'init'],
    ['See what is wrong, and what to do', 'status --all'],
    ['Restore the cluster; it shows its plan and asks first', 'restore run'],
  ],
  agent: [['Run the agent in the foreground', 'agent --config /etc/etcd-lifeboat/config.yaml']],
  history: [["Keep the data after a restore with etcd's own tool", 'history accept']],
  'history accept': [["Keep the data after a restore with etcd's own tool", 'history accept']],
  status: [
    ['Show the status of this host', 'status'],
    ['Print the status as JSON', 'status -o json'],
  ],
  doctor: [
    ['Check this host', 'doctor'],
    ['Check every host of the cluster', 'doctor --all'],
    ['List every check, also those that are ok', 'doctor --verbose'],
  ],
  heartbeat: [['Call the URL now, or show why not', 'heartbeat']],
  'snapshot save': [
    ['Take a snapshot now', 'snapshot save'],
    ['Take a snapshot only if etcd has new writes', 'snapshot save --skip-unchanged'],
    ['Return before the verification', 'snapshot save --no-wait'],
  ],
  'snapshot copy': [['Copy the database of a member that lost quorum', 'snapshot copy']],
  'snapshot import': [['Import a file from another backup tool', 'snapshot import /mnt/backup/etcd.db']],
  'snapshot list': [
    ['List the snapshots on this host', 'snapshot list'],
    ['List the off-site copies', 'snapshot list --offsite'],
  ],
  'snapshot push': [
    ['Store a copy of the latest snapshot off-site', 'snapshot push'],
    ['Do it without the throttle, if the configuration turns it on', 'snapshot push --full-speed'],
  ],
  'snapshot fetch': [
    ['Fetch the newest copy to an empty host', 'snapshot fetch latest --identity-file backup.key'],
  ],
  'snapshot take-over-store': [
    ['Store copies again after all hosts were lost and restored', 'snapshot take-over-store'],
  ],
  'snapshot verify': [
    ['Verify all snapshots on this host', 'snapshot verify --all'],
    ['Verify a file, without an agent', 'snapshot verify /mnt/backup/etcd.db'],
  ],
  'snapshot export': [
    ['Copy the latest snapshot to a backup disk', `snapshot export latest /mnt/backup/etcd.db`],
  ],
  'snapshot delete': [['Delete a snapshot', `snapshot delete ${SNAPSHOT}`]],
  'snapshot prune': [
    ['Show which snapshots would be removed, and why the others stay', 'snapshot prune --dry-run'],
    ['Remove them now', 'snapshot prune'],
    ['Remove expired off-site copies', 'snapshot prune --offsite --credentials-file pruner.credentials'],
  ],
  'snapshot pin': [
    ['Keep a snapshot for good', `snapshot pin ${SNAPSHOT} --reason 'before the upgrade'`],
    ['Keep its copy, too', `snapshot pin ${SNAPSHOT} --offsite --reason 'before the upgrade'`],
  ],
  'snapshot unpin': [['Let retention remove a snapshot again', `snapshot unpin ${SNAPSHOT}`]],
  'snapshot inspect': [
    ['Show what the latest snapshot contains', 'snapshot inspect latest'],
    ['Show the ten largest key prefixes, too', 'snapshot inspect latest --top 10'],
  ],
  'snapshot keys': [
    ['List all ConfigMaps in the latest snapshot', 'snapshot keys latest --prefix /registry/configmaps/'],
    ['List the Secrets of a Kubernetes namespace', 'snapshot keys latest --namespace shop --kind Secret'],
  ],
  'snapshot get': [
    ['Write the value of a key to a file', 'snapshot get latest /registry/configmaps/default/app > app'],
    ['Read an earlier value from the log', "snapshot get /app/config --at '20m ago'"],
  ],
  'snapshot diff': [
    ['List the keys that changed since a snapshot', `snapshot diff ${SNAPSHOT} latest`],
    ['Compare a point with the running cluster', "snapshot diff --at '20m ago' --prefix /app/"],
    ['Compare two files', 'snapshot diff monday.db tuesday.db --prefix /registry/secrets/'],
    ['Compare a Kubernetes namespace', `snapshot diff ${SNAPSHOT} latest --namespace shop`],
  ],
  'snapshot test-restore': [['Test whether the latest snapshot can be restored', 'snapshot test-restore']],
  'snapshot restore-keys': [
    [
      'Show which deleted Deployments would be restored',
      'snapshot restore-keys latest --prefix /registry/deployments/ --dry-run',
    ],
    ['Make a prefix what it was', "snapshot restore-keys --prefix /app/ --at '20m ago' --exact"],
    ['Undo a deletion', 'snapshot restore-keys latest --prefix /app/ --before-deletion --missing'],
    [
      'Bring a deleted Kubernetes namespace back',
      'snapshot restore-keys latest --namespace shop --before-deletion',
    ],
    ['Restore one key', 'snapshot restore-keys latest /registry/configmaps/default/app'],
  ],
  'snapshot files': [['Compare the included files with those on this host', 'snapshot files latest']],
  'snapshot restore-files': [
    ['Put back the included files that this host lacks', 'snapshot restore-files latest'],
    ['Write them below another directory, to compare them', 'snapshot restore-files latest --to /root/files'],
    [
      'Put them on a new host, from the off-site store',
      'snapshot restore-files latest --kit recovery-h1.yaml --identity-file backup.key',
    ],
  ],
  changes: [
    ['List the writes of the last hour to some keys', 'changes --prefix /app --since 1h'],
    ['Find the deletion of a Kubernetes namespace', 'changes --namespace shop --since 12h --limit 20'],
    ['List the writes of one minute', 'changes --since 2026-11-23T14:30:00Z --until 2026-11-23T14:31:00Z'],
  ],
  'restore plan': [
    ['Plan a restore of the newest data', 'restore plan'],
    ['Plan a restore from a file', 'restore plan --file /mnt/backup/etcd.db'],
    ['Plan a restore without a dead host', 'restore plan --without h3'],
  ],
  'restore run': [
    ['Plan a restore, confirm it, and follow it', 'restore run'],
    ['Run a plan that `restore plan` printed', `restore run --confirm ${'3f2a91c4'.repeat(8)}`],
  ],
  'restore undo': [['Return to the data from before a restore', `restore undo ${RESTORE}`]],
  'restore status': [['Show all restores and the next command for each', 'restore status']],
  'restore watch': [['Follow the latest restore', 'restore watch']],
  'restore abort': [['Abort the latest restore', 'restore abort']],
  'restore accept': [['Keep the new cluster although h3 is missing', 'restore accept --without h3']],
  'restore rollback': [['Return to the old data although h3 is missing', 'restore rollback --without h3']],
  'restore resume': [['Resume the latest restore', 'restore resume']],
  'restore takeover': [
    ['Take over from a coordinator that is down', 'restore takeover'],
    [
      'Abort a restore without a majority of its hosts',
      "restore takeover --force-outcome abort --without h2 h3 --reason 'disks of h2 and h3 destroyed'",
    ],
  ],
  'restore release': [
    ['Give this host back after a restore that is stuck', 'restore release'],
    ['Give up a restore here, and keep etcd stopped', `restore release ${RESTORE} --keep-stopped`],
  ],
  'restore clean': [
    ['List the old data on this host', 'restore clean --dry-run'],
    ['Remove the old data of one restore', `restore clean ${RESTORE}`],
  ],
  'member check-data': [['Fence this node if it has lost its data', 'member check-data']],
  'member start': [
    ['Start etcd on this host', 'member start'],
    ['Create a new cluster although an agent does not answer', 'member start --new-cluster'],
  ],
  'member forget': [
    ['Remove the agent of a host that left the cluster', 'member forget h3'],
    ['Also distrust the off-site copies that it stored in the last 3 days', 'member forget h3 --distrust 3d'],
  ],
  'member unfence': [['Lift the fence of a restore that never took place', `member unfence ${RESTORE}`]],
  'member rejoin': [['Rejoin the cluster after a restore that left this host out', 'member rejoin']],
  'member replace': [['Replace the lost member etcd-3 with this host', 'member replace etcd-3']],
  'audit verify': [
    ['Verify the audit log of this host', 'audit verify'],
    ['Verify that a line printed earlier still exists', `audit verify --expect 6:${'5b0c44d1'.repeat(8)}`],
  ],
  'audit show': [
    ['Show the last seven days', 'audit show --since 7d'],
    ['Show one restore', `audit show --operation ${RESTORE}`],
  ],
  'config init': [
    ['Print a configuration for the etcd on this host', 'config init'],
    ['Write it to the default path', 'config init --write'],
  ],
  'config check': [['Check a configuration file', 'config check --config /etc/etcd-lifeboat/config.yaml']],
  init: [
    ['Show what the command would write', 'init --dry-run'],
    [
      'Also store encrypted copies in a bucket',
      `init --offsite s3://etcd-backups/prod --encrypt-to ${AGE_KEY}`,
    ],
    ['Set up the agent without a prompt', 'init --yes'],
    ['Set up the first new host after all hosts were lost', 'init --recover recovery-h1.yaml'],
  ],
  join: [
    ['Join with the command from `lifeboat init` on another host', 'join host1.example.org:7400'],
    ['Join from a script', 'join host1.example.org:7400 --token-file token.txt --yes'],
  ],
  invite: [
    ['Print a command for each member of etcd without an agent', 'invite'],
    ['Print a command for each host that lost its disk', 'invite --replace-key'],
    ['Let a reinstalled host join again', 'invite host2.example.org --replace-key'],
  ],
  'kit check': [
    [
      'Check a recovery kit',
      'kit check recovery-h1.yaml --identity-file backup.key --s3-credentials s3-credentials',
    ],
  ],
  install: [
    ['Show what the installation would change', 'install --dry-run'],
    ['Install without a prompt', 'install --yes'],
  ],
  uninstall: [['Show which files would be removed', 'uninstall --dry-run']],
  completion: [['Install the completion for bash', 'completion bash > /etc/bash_completion.d/lifeboat']],
};

/** @param words - The words that lead to the command, without `lifeboat`. */
export function examplesOf(words: readonly string[]): Example[] {
  return (EXAMPLES[words.join(' ')] ?? []).map(([purpose, args]) => ({
    purpose,
    commandLine: `lifeboat ${args}`,
  }));
}

/** Adds the examples to the help of `command` and of all commands below it. */
export function addExamples(command: Command, words: readonly string[] = []): void {
  const lines = examplesOf(words).flatMap(({ purpose, commandLine }) => [
    `  # ${purpose}`,
    `  ${commandLine}`,
  ]);
  if (lines.length > 0) command.addHelpText('after', ['', 'Examples:', ...lines].join('\n'));
  for (const below of command.commands) addExamples(below, [...words, below.name()]);
}
