import { confirm, isCancel, password, text } from '@clack/prompts';
import type { Readable } from 'node:stream';
import { AgentError } from '../../base/errors/agent-error.ts';
import { shownHash } from '../../base/text/shown-hash.ts';
import { beginsPlanHash } from '../../formats/recovery/plan-hash.ts';
import type { Session } from '../session.ts';
import { columnsOf, fitted } from './printable.ts';
import { formatFields } from './table.ts';

/** What the operator must know to answer. It stands directly above the question, with one line for each. */
export interface Consequences {
  /** What happens, for example `Delete 3 snapshots`. */
  readonly action: string;
  readonly hosts: string;
  /** The data that is lost, or `nothing` with the reason. */
  readonly lost: string;
}

/** The columns that the prompt keeps free for its symbol. */
const PROMPT_MARGIN = 3;
/** Ctrl-D. Linux delivers it as NUL if it was typed before the prompt. */
const END_KEYS: readonly unknown[] = ['\u0004', '\0'];

interface Question {
  /** Omit it if nothing is lost, and the text above the question says what happens. */
  readonly consequences?: Consequences;
  readonly question: string;
  /** From `--yes`: do not ask. */
  readonly yes: boolean | undefined;
}

/**
 * Shows the consequences and asks a yes/no question. The default is no.
 *
 * @throws {AgentError} `USAGE` without a terminal; `CANCELLED` unless the answer is yes. Nothing has changed then.
 */
export async function confirmChange(
  session: Session,
  { consequences, question, yes }: Question,
): Promise<void> {
  requirePrompt(session, yes);
  if (yes === true) return;
  if (consequences !== undefined) showConsequences(session, consequences);
  if (!(await askYesOrNo(session, question))) throw notConfirmed();
}

/**
 * Asks at a terminal. The default is no.
 *
 * @throws {AgentError} `CANCELLED` for Ctrl-C, and at the end of the input.
 */
export async function askYesOrNo(session: Session, question: string): Promise<boolean> {
  const { stdin, stdout } = session.surroundings.terminal;
  const answer = await untilInputEnds(stdin, (signal) =>
    confirm({
      signal,
      message: fitted(question, columnsOf(stdout) - PROMPT_MARGIN).join('\n'),
      initialValue: false,
      input: stdin,
      output: stdout,
    }),
  );
  if (isCancel(answer)) throw notConfirmed();
  return answer;
}

/** Asks without showing the answer. Writes to stderr, so that it also works with JSON. @throws {AgentError} `CANCELLED` */
export async function askForSecret(session: Session, message: string): Promise<string> {
  const { stdin, stderr } = session.surroundings.terminal;
  const answer = await untilInputEnds(stdin, (signal) =>
    password({ signal, message, input: stdin, output: stderr }),
  );
  if (isCancel(answer)) throw notConfirmed();
  return answer;
}

/** The prompts do not notice Ctrl-D or a closed input. Node would exit with 13 and no message. */
async function untilInputEnds<T>(stdin: Readable, ask: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const ended = new AbortController();
  const end = (): void => {
    ended.abort();
  };
  const onKey = (typed: string | undefined): void => {
    if (END_KEYS.includes(typed)) end();
  };
  if (!stdin.readable) end();
  stdin.on('end', end).on('close', end).on('keypress', onKey);
  try {
    const answer = await ask(ended.signal);
    if (!ended.signal.aborted) return answer;
    throw new AgentError('CANCELLED', 'the input ended without an answer; nothing was changed');
  } finally {
    stdin.off('end', end).off('close', end).off('keypress', onKey);
  }
}

function notConfirmed(): AgentError {
  return new AgentError('CANCELLED', 'not confirmed; nothing was changed');
}

export const YES_OR_DRY_RUN = 'use --yes, or --dry-run to see the changes first';

/**
 * Call it before work that is useless without an answer.
 *
 * @throws {AgentError} `USAGE` without a terminal and without `--yes`.
 */
export function requirePrompt(session: Session, yes: boolean | undefined, instead = 'use --yes'): void {
  if (yes === true || session.canAsk) return;
  throw new AgentError('USAGE', `cannot prompt without a terminal: ${instead}`);
}

/**
 * Asks for the beginning of the plan's hash, so that the operator cannot confirm by habit.
 *
 * @throws {AgentError} `CANCELLED` when the operator cancels the prompt. No restore has started then.
 */
export async function confirmPlan(session: Session, hash: string): Promise<void> {
  const { stdin, stdout } = session.surroundings.terminal;
  const expected = shownHash(hash);
  const answer = await untilInputEnds(stdin, (signal) =>
    text({
      signal,
      message: `To continue, type the plan hash, ${expected}:`,
      validate: (typed) =>
        beginsPlanHash(typed?.trim() ?? '', hash)
          ? undefined
          : `This is not the hash of the plan above. Type ${expected}, or press Ctrl-C to cancel.`,
      input: stdin,
      output: stdout,
    }),
  );
  if (isCancel(answer))
    throw new AgentError('CANCELLED', 'the plan was not confirmed; no restore was started');
}

function showConsequences(session: Session, { action, hosts, lost }: Consequences): void {
  session.printText(['', ...formatFields(Object.entries({ action, hosts, lost }))]);
}
