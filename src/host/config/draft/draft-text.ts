import { stringify } from 'yaml';
import type { ContainerSettings } from '../sections/config-schema.ts';
import type { ConfigDraft } from './config-draft.ts';

/**
 * Returns a draft as the text of a configuration file. Keys that the operator must complete have a
 * `TODO` comment.
 */
export function draftText(draft: ConfigDraft): string {
  const sections = [
    HEAD,
    agentLines(draft),
    etcdLines(draft),
    supervisorLines(draft),
    meshLines(draft),
    testRestoreLines(draft),
    snapshotLines(draft),
  ];
  return `${sections.map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

const HEAD = [
  '# Configuration of etcd-lifeboat, created from the etcd on this host.',
  '# All keys: config.example.yaml and docs/configuration.md.',
  '# After a change: `lifeboat config check`, then `systemctl reload lifeboat.service`.',
];

function agentLines({ agent, open }: ConfigDraft): string[] {
  return [
    'agent:',
    ...todo(open, 'agent.name'),
    ...entry('name', agent.name),
    ...entry('stateDir', agent.stateDir),
    ...entry('controlSocket', agent.controlSocket),
  ];
}

function etcdLines({ etcd, open }: ConfigDraft): string[] {
  return [
    '# These values must match the settings of etcd. A restored cluster is created with them.',
    'etcd:',
    ...entry('memberName', etcd.memberName),
    ...todo(open, 'etcd.peerUrls'),
    ...entry('peerUrls', etcd.peerUrls),
    ...todo(open, 'etcd.dataDir'),
    ...entry('dataDir', etcd.dataDir),
    ...entry('walDir', etcd.walDir),
    ...todo(open, 'etcd.endpoint'),
    ...entry('endpoint', etcd.endpoint),
    ...entry('binary', etcd.binary),
    ...entry('owner', etcd.owner),
    ...tlsLines(etcd.tls, open),
  ];
}

function tlsLines(tls: ConfigDraft['etcd']['tls'], open: ConfigDraft['open']): string[] {
  if (tls === undefined) return [];
  const lines = ['caFile', 'certFile', 'keyFile', 'serverName'].flatMap((key) => [
    ...todo(open, `etcd.tls.${key}`, '    '),
    ...entry(key, tls[key as keyof typeof tls], '    '),
  ]);
  return ['  tls:', ...lines];
}

function supervisorLines({ supervisor, open }: ConfigDraft): string[] {
  // eslint-disable-next-line no-restricted-syntax -- a draft has its own kinds: those that the agent detects
  switch (supervisor.kind) {
    case 'systemd':
      return [
        'supervisor:',
        '  kind: systemd',
        ...entry('unit', supervisor.unit),
        ...entry('systemctl', supervisor.systemctl),
        ...containerLines(supervisor.container),
      ];
    case 'container':
      return [
        'supervisor:',
        '  kind: container',
        ...entry('engine', supervisor.container.engine),
        ...entry('name', supervisor.container.name),
      ];
    case 'none':
      return [
        '# The agent never stops or starts etcd. A restore of the cluster is by hand.',
        'supervisor:',
        '  kind: none',
        ...entry('unit', supervisor.unit),
        ...entry('manifest', supervisor.manifest),
        ...containerLines(supervisor.container),
      ];
    case 'process':
      return [
        ...todo(open, 'supervisor', ''),
        'supervisor:',
        '  kind: process',
        '  command:',
        ...listLines(supervisor.command),
      ];
    case 'static-pod':
      return [
        ...todo(open, 'supervisor', ''),
        'supervisor:',
        '  kind: static-pod',
        ...entry('manifest', supervisor.manifest),
        ...Object.entries(supervisor.kubelet).flatMap(([key, value]) => entry(key, value)),
      ];
    case 'open':
      return [
        ...todo(open, 'supervisor', ''),
        '#supervisor:',
        '#  kind: systemd',
        '#  unit: etcd.service',
        '# Or, if the agent runs etcd itself:',
        '#supervisor:',
        '#  kind: process',
        '#  command:',
        ...listLines(supervisor.command).map((line) => `#${line}`),
      ];
  }
}

function containerLines(container: ContainerSettings | undefined): string[] {
  if (container === undefined) return [];
  return [
    '  container:',
    ...entry('engine', container.engine, '    '),
    ...entry('name', container.name, '    '),
  ];
}

function meshLines({ mesh, open }: ConfigDraft): string[] {
  const peers = mesh.peers.flatMap(({ name, url }) => [
    `    - name: ${scalar(name)}`,
    `      url: ${scalar(url)}`,
  ]);
  return [
    ...(mesh.tls === undefined ? ['# Agents learn their peers with `lifeboat join`.'] : []),
    'mesh:',
    ...entry('listen', mesh.listen),
    ...todo(open, 'mesh.peers'),
    ...(peers.length === 0 ? [] : ['  peers:', ...peers]),
    ...todo(open, 'mesh.tls'),
    ...(mesh.tls === undefined ? [] : ['  tls:']),
    ...Object.entries(mesh.tls ?? {}).flatMap(([key, value]) => entry(key, value, '    ')),
  ];
}

function testRestoreLines({ testRestore: { cron, obstacle } }: ConfigDraft): string[] {
  const lines = ['testRestore:', '  schedule:', `    cron: ${quoted(cron)}`];
  if (obstacle === undefined)
    return [
      '# Once a week, a temporary etcd starts on the newest snapshot. Each host has its own time (UTC).',
      ...lines,
    ];
  return [`# No weekly test restore: ${obstacle}.`, ...lines.map((line) => `#${line}`)];
}

function snapshotLines({ cron, keep: { rules, why }, include = [] }: ConfigDraft): string[] {
  return [
    'snapshots:',
    ...why.map((line) => `  # ${line}`),
    ...(rules === undefined ? [] : ['  keep:']),
    ...Object.entries(rules ?? {}).map(([rule, count]) => `    ${rule}: ${count}`),
    '  schedule:',
    ...entry('cron', cron, '    '),
    '  # Keeps the writes of the last 24 hours, in at most 2 GiB, so that a restore can go to any second.',
    '  # The log of etcd 3.4 contains passwords.',
    '  log: {}',
    ...(include.length === 0
      ? []
      : ['  # Stored with each snapshot. New nodes need these files.', '  include:']),
    ...listLines(include),
  ];
}

function entry(key: string, value: string | readonly string[] | undefined, indent = '  '): string[] {
  if (value === undefined) return [];
  const text = typeof value === 'string' ? scalar(value) : `[${value.map(quoted).join(', ')}]`;
  return [`${indent}${key}: ${text}`];
}

function listLines(words: readonly string[]): string[] {
  return words.map((word) => `    - ${scalar(word)}`);
}

/** Returns a YAML scalar on one line, quoted if necessary. */
function scalar(value: string): string {
  return stringify(value, { lineWidth: 0, singleQuote: true, blockQuote: false }).trimEnd();
}

/** In a list in brackets, more characters need quotes than in a value on its own line. */
function quoted(value: string): string {
  return `'${value.replaceAll("'", "''")}'`;
}

function todo(open: ConfigDraft['open'], wanted: string, indent = '  '): string[] {
  return open.filter(({ key }) => key === wanted).map(({ why }) => `${indent}# TODO ${why}`);
}
