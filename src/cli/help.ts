import { Help, type Command } from 'commander';
import { columnsOf } from './terminal/printable.ts';
import type { OutputStream } from './terminal/terminal.ts';
import { wrapLine } from './terminal/wrap-line.ts';

const PIPE_COLUMNS = 80;

/**
 * The subcommands of a command by task, in the order of the help. Commander's own groups follow
 * the order of the code. A unit test requires a place for every subcommand.
 */
const TASKS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  lifeboat: {
    'Set up': ['init', 'invite', 'join'],
    'In an emergency': ['status', 'restore', 'changes', 'member', 'history'],
    'Back up and check': ['snapshot', 'doctor', 'kit', 'heartbeat', 'audit'],
    'Install and configure': ['config', 'install', 'uninstall', 'agent', 'completion', 'help'],
  },
  snapshot: {
    'Take and list': ['save', 'copy', 'list', 'import', 'export'],
    'Get data back': ['restore-keys', 'restore-files', 'fetch'],
    'Look inside': ['inspect', 'keys', 'get', 'diff', 'files'],
    Check: ['verify', 'test-restore'],
    'Store off-site': ['push', 'take-over-store'],
    'Keep and remove': ['pin', 'unpin', 'prune', 'delete'],
  },
  restore: {
    Restore: ['run', 'plan', 'status', 'watch', 'abort'],
    'If a restore is stuck': ['resume', 'accept', 'rollback', 'takeover', 'release'],
    Afterwards: ['undo', 'clean'],
  },
};

/** Like commander's help. If the subcommands have tasks, lists them by task, before the options. */
export function formatHelp(command: Command, helper: Help): string {
  const plain = Help.prototype.formatHelp.call(helper, command, helper);
  const tasks = TASKS[command.name()];
  if (tasks === undefined) return plain;
  const descriptions = new Map(
    helper.visibleCommands(command).map((below) => [below.name(), below.description()]),
  );
  const width = helper.longestSubcommandTermLength(command, helper);
  const lists = Object.entries(tasks).map(([task, names]) => {
    const rows = names.map((name) => helper.formatItem(name, width, descriptions.get(name) ?? '', helper));
    return [`${task}:`, ...rows].join('\n');
  });
  // The usage and the description come first, and commander's list of commands comes last.
  const sections = plain.split('\n\n').slice(0, -1);
  return `${sections.toSpliced(2, 0, ...lists).join('\n\n')}\n`;
}

/** Wraps a help text. Unlike other output, it is wrapped in a pipe, too: that leads to a pager. */
export function helpLines(text: string, stream: OutputStream): string[] {
  const columns = columnsOf(stream) === Infinity ? PIPE_COLUMNS : columnsOf(stream);
  const lines = text.replace(/\n$/, '').split('\n');
  // An example stays whole in any case, and would only lose its indentation.
  return lines.flatMap((line) => (line.startsWith('  lifeboat ') ? line : wrapLine(line, columns)));
}
