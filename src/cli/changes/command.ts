import type { Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import { keyOfText } from '../../etcd/mvcc/changes/key-text.ts';
import { MAX_KEY_BYTES, MAX_PREFIXES } from '../../formats/log/changes.ts';
import type { RunInSession } from '../session.ts';
import {
  KIND_OPTION,
  namespaceOption,
  objectQueryOf,
  type ObjectOptions,
} from '../snapshot/choose/object-options.ts';
import { givenMomentMs } from '../terminal/given-moment.ts';
import { wholeNumber } from '../terminal/option-values.ts';
import type { ChangesInput } from './list-changes.ts';

interface ChangesOptions extends ObjectOptions {
  readonly prefix?: readonly string[];
  readonly since: string;
  readonly until?: string;
  readonly limit?: string;
  readonly all?: true;
}

/** The newest writes wait in memory until the list ends. */
const MAX_LIMIT = 10_000;
const TERMINAL_LIMIT = 5;

/** `lifeboat changes` */
export function addChangesCommand(program: Command, run: RunInSession): void {
  program
    .command('changes')
    .description('List time, revision and keys of recent writes, and find large deletions')
    .option(
      '--prefix <text>',
      'only keys with this prefix; can be repeated',
      (text: string, others: readonly string[] | undefined) => [...(others ?? []), text],
    )
    .option(...namespaceOption('Kubernetes: only this namespace and its objects'))
    .option(...KIND_OPTION)
    .option('--etcd-prefix <text>', 'Kubernetes: the --etcd-prefix of the API server (default: /registry)')
    .option('--since <time>', 'from this time on: 1h, 16:59:57 (local time) or 2026-12-26T16:59:57Z', '1h')
    .option('--until <time>', 'up to this time (default: now)')
    .option('--limit <n>', 'list only the newest n writes; the summary counts all')
    .option('--all', 'list every write, also on a terminal')
    .action((options: ChangesOptions, command: Command) =>
      run(command, async (session) => {
        const { clock, terminal } = session.surroundings;
        const isOverview = terminal.stdout.isTTY === true && !session.isJson && options.all !== true;
        const input = { ...inputOf(options, clock.now()), isOverview, limit: limitOf(options, isOverview) };
        // On demand, so that other commands start fast.
        const { listChanges } = await import('./list-changes.ts');
        return await listChanges(session, input);
      }),
    );
}

function inputOf(options: ChangesOptions, nowMs: number): Omit<ChangesInput, 'isOverview' | 'limit'> {
  const { prefix = [], since, until } = options;
  const sinceMs = givenMomentMs('--since', since, nowMs);
  const untilMs = until === undefined ? undefined : givenMomentMs('--until', until, nowMs);
  if (untilMs !== undefined && untilMs < sinceMs)
    throw new AgentError(
      'USAGE',
      `--until ${until ?? ''} is before --since ${since}: name an earlier --since`,
    );
  const prefixes = prefix.map((text) => keyOfText(text).toString('latin1'));
  if (prefixes.length > MAX_PREFIXES || prefixes.some(({ length }) => length > MAX_KEY_BYTES))
    throw new AgentError('USAGE', `use at most ${MAX_PREFIXES} prefixes, of at most ${MAX_KEY_BYTES} bytes`);
  return {
    sinceMs,
    untilMs,
    prefixes,
    objects: objectQueryOf(options),
    nowMs,
  };
}

function limitOf({ limit, all }: ChangesOptions, isOverview: boolean): number | undefined {
  if (limit === undefined) return isOverview ? TERMINAL_LIMIT : undefined;
  if (all) throw new AgentError('USAGE', 'use either --all or --limit');
  return wholeNumber('--limit', limit, MAX_LIMIT);
}
