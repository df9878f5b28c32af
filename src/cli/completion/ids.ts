import type { Command } from 'commander';
import { idKind, type IdKind } from '../../formats/methods/control.ts';
import { completionsOf } from '../ids/match-id.ts';
import { Session, type RunInSession } from '../session.ts';

/** The shell waits for this command, whose start needs time, too. Together they stay below a second. */
const ANSWER_TIMEOUT_MS = 500;

/** The command that the completion scripts call. It is not in the help. */
export const IDS_COMMAND = 'completion-ids';

/**
 * `lifeboat completion-ids KIND -- TYPED WORDS...` prints the IDs that complete TYPED. WORDS are the words before it on
 * the command line. Prints nothing if the agent does not answer at once.
 */
export function addIdsCommand(program: Command, run: RunInSession): void {
  program
    .command(IDS_COMMAND, { hidden: true })
    .description('Print IDs for the completion of a shell')
    .argument('<kind>', 'kind of the IDs')
    .argument('[words...]', 'the word to complete, then the words before it')
    .action((kind: string, [typed = '', ...words]: string[], _options: object, command: Command) =>
      run(command, async ({ surroundings }) => {
        const session = new Session({ ...agentIn(words), output: 'text' }, surroundings);
        const ids = await idsOf(session, idKind.parse(kind)).catch(() => []);
        session.printText(completionsOf(typed, ids));
        return 0;
      }),
    );
}

async function idsOf(session: Session, of: IdKind): Promise<string[]> {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  return (await session.call('ids.list', { of }, { signal })).ids;
}

/** Finds `--socket` and `--config`, so that the right agent answers. Bash cuts `--socket=PATH` into three words. */
function agentIn(words: readonly string[]): { readonly socket?: string; readonly config?: string } {
  const valueOf = (option: string): string | undefined =>
    new RegExp(`\0${option}[\0=]+([^\0]+)`).exec(`\0${words.join('\0')}`)?.[1];
  const [socket, config] = [valueOf('--socket'), valueOf('--config')];
  return { ...(socket === undefined ? {} : { socket }), ...(config === undefined ? {} : { config }) };
}
