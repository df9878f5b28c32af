import { Writable } from 'node:stream';
import { buildProgram, EXIT_STATUS_HELP } from '../src/cli/command-line.ts';
import { commandTree } from '../src/cli/completion/command-tree.ts';
import { completionScript, SHELLS, type Shell } from '../src/cli/completion/command.ts';
import { manPage } from './man-page.ts';
import { textEntry, type PackageEntry } from './package-entry.ts';

/** The completion directory of each shell, relative to the prefix. */
const COMPLETION_PATHS: Record<Shell, string> = {
  bash: 'share/bash-completion/completions/lifeboat',
  zsh: 'share/zsh/site-functions/_lifeboat',
  fish: 'share/fish/vendor_completions.d/lifeboat.fish',
};

/** Returns the man page and the shell completions, made from the declared commands. */
export function commandLineEntries(version: string, modifiedSeconds: number): PackageEntry[] {
  const nowhere = new Writable({
    write: (_chunk, _encoding, done) => {
      done();
    },
  });
  const terminal = { stdin: process.stdin, stdout: nowhere, stderr: nowhere };
  const program = buildProgram({ release: version, terminal }, () => Promise.resolve());
  const page = manPage(commandTree(program), { version, modifiedSeconds, exitStatus: EXIT_STATUS_HELP });
  return [
    textEntry('share/man/man8/lifeboat.8.gz', page),
    ...SHELLS.map((shell) => textEntry(COMPLETION_PATHS[shell], completionScript(shell, program))),
  ];
}
