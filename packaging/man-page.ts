import {
  type ArgumentWord,
  type CommandWord,
  type OptionWord,
  flattenTree,
} from '../src/cli/completion/command-tree.ts';
import type { Example } from '../src/cli/examples.ts';

interface ManPageFacts {
  readonly version: string;
  readonly modifiedSeconds: number;
  /** The list of exit statuses from the help. */
  readonly exitStatus: string;
}

/** Returns lifeboat(8) in roff, made from the descriptions of the commands. */
export function manPage(tree: CommandWord, facts: ManPageFacts): string {
  const date = new Date(facts.modifiedSeconds * 1000).toISOString().slice(0, 10);
  const commands = flattenTree(tree).filter(
    ({ words, commands }) => words.length > 0 && commands.length === 0,
  );
  return [
    `.TH LIFEBOAT 8 ${date} "etcd-lifeboat ${facts.version}" "System Administration"`,
    '.SH NAME',
    'lifeboat \\- back up etcd, and restore a whole cluster from one snapshot',
    '.SH SYNOPSIS',
    '.B lifeboat',
    '[\\fIoptions\\fR] \\fIcommand\\fR [\\fIarguments\\fR]',
    '.SH DESCRIPTION',
    ...DESCRIPTION,
    '.SH OPTIONS',
    'All commands accept these options.',
    ...tree.options.flatMap(optionLines),
    '.SH COMMANDS',
    ...commands.flatMap(commandLines),
    '.SH "EXIT STATUS"',
    '.nf',
    ...facts.exitStatus.trim().split('\n').slice(1).map(escaped),
    '.fi',
    ...REST,
    '',
  ].join('\n');
}

const DESCRIPTION = [
  'An agent runs beside each member of an etcd cluster. It takes snapshots on a schedule and verifies each of them.',
  'When the cluster has lost quorum, the agents restore all members from one snapshot. They restore all members or none.',
  '.PP',
  '.B lifeboat agent',
  'runs the agent; normally systemd starts it. The other commands talk to the agent of this host through its control socket,',
  'unless their description says that they work without an agent.',
  '.PP',
  'A restore changes nothing until you confirm its plan.',
  '.B lifeboat restore plan',
  'shows the plan. A restore never deletes the old data of etcd.',
];

const REST = [
  '.SH ENVIRONMENT',
  '.TP\n.B LIFEBOAT_CONFIG\nThe configuration file, if \\fB\\-\\-config\\fR is not given.',
  '.TP\n.B LIFEBOAT_SOCKET\nThe control socket, if neither \\fB\\-\\-socket\\fR nor \\fB\\-\\-config\\fR is given.',
  '.SH FILES',
  '.TP\n.I /etc/etcd-lifeboat/config.yaml\nThe configuration file.',
  '.TP\n.I /var/lib/etcd-lifeboat\nSnapshots, restore journals, and the hold file.',
  '.TP\n.I /var/lib/etcd-lifeboat/hold\nWhile this file exists, only the agent can start etcd.',
  '.TP\n.I /run/etcd-lifeboat/control.sock\nThe control socket.',
  '.TP\n.I /usr/share/doc/etcd-lifeboat\nAn example configuration and the documentation.',
  '.SH "SEE ALSO"',
  '.BR etcd (1),\n.BR etcdctl (1),\n.BR systemctl (1)',
];

function commandLines(command: CommandWord): string[] {
  const heading = ['lifeboat', ...command.words].join(' ');
  const shown = command.arguments.map((argument: ArgumentWord) => ` \\fI${escaped(argument.shown)}\\fR`);
  const options = command.options.filter(({ long }) => long !== '--help');
  return [
    '.TP',
    `\\fB${escaped(heading)}\\fR${shown.join('')}${options.length > 0 ? ' [\\fIoptions\\fR]' : ''}`,
    sentence(command.description),
    ...(options.length > 0 ? ['.RS', ...options.flatMap(optionLines), '.RE'] : []),
    ...exampleLines(command.examples),
  ];
}

function exampleLines(examples: readonly Example[]): string[] {
  return examples.flatMap(({ purpose, commandLine }) => [
    ...['.RS', '.PP', `${escaped(purpose)}:`, '.PP', '.RS 2', '.nf'],
    ...[escaped(commandLine), '.fi', '.RE', '.RE'],
  ]);
}

function optionLines({ flags, description, value }: OptionWord): string[] {
  const choices = value !== undefined && value.choices.length > 0 ? ` (${value.choices.join(', ')})` : '';
  return ['.TP', `\\fB${escaped(flags)}\\fR`, sentence(description + choices)];
}

/** Capitalizes `text` and ends it with a full stop. */
function sentence(text: string): string {
  const ended = /[.!?]$/.test(text) ? text : `${text}.`;
  return escaped(ended.charAt(0).toUpperCase() + ended.slice(1));
}

/** Escapes what roff would interpret: backslashes, hyphens, and a leading dot or apostrophe. */
function escaped(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^(?=[.'])/, '\\&');
}
