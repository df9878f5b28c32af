/** The command whose button was pressed last, and what happened. */
export interface CopiedCommand {
  readonly command: string;
  readonly result: 'Copied' | 'Press Ctrl+C';
}

const SHOWN_MS = 4000;

/**
 * Makes all buttons with `data-copies` copy the command beside them. Over plain HTTP, browsers allow this only for
 * localhost. Elsewhere, the command is selected, so that the operator can copy it.
 */
export function copyOnClick(onChange: (copied: CopiedCommand | undefined) => void): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  document.addEventListener('click', ({ target }) => {
    const button = target instanceof Element ? target.closest<HTMLElement>('[data-copies]') : null;
    const command = button?.dataset['copies'];
    if (command === undefined) return;
    const end = (result: CopiedCommand['result']): void => {
      clearTimeout(timer);
      onChange({ command, result });
      timer = setTimeout(onChange, SHOWN_MS, undefined);
    };
    writeToClipboard(command).then(
      () => {
        end('Copied');
      },
      () => {
        const code = button?.parentElement?.querySelector('code') ?? document.body;
        getSelection()?.selectAllChildren(code);
        end('Press Ctrl+C');
      },
    );
  });
}

/** @throws if the browser allows no access. On a page that is not secure, `clipboard` is missing. */
async function writeToClipboard(text: string): Promise<void> {
  await navigator.clipboard.writeText(text);
}
