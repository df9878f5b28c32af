import { styleText } from 'node:util';

type Style = 'bold' | 'cyan' | 'green' | 'red';

/** Prints the demo on standard output. Details appear only with `--verbose`. */
export class Output {
  readonly isVerbose: boolean;
  #isEmpty = true;

  constructor(isVerbose: boolean) {
    this.isVerbose = isVerbose;
  }

  step(title: string): void {
    this.line(`${this.#isEmpty ? '' : '\n'}${paint('bold', title)}`);
  }

  /** Prints a command as the operator types it. */
  command(typed: string): void {
    this.line(paint('cyan', `$ ${typed}`));
  }

  line(text: string): void {
    this.#isEmpty = false;
    process.stdout.write(`${text}\n`);
  }

  detail(text: string): void {
    if (this.isVerbose) this.line(text);
  }

  success(text: string): void {
    this.line(`\n${paint('green', text)}`);
  }

  failure(text: string): void {
    this.line(`\n${paint('red', text)}`);
  }
}

/** Node.js uses colours only on a terminal, and respects NO_COLOR and FORCE_COLOR. */
function paint(style: Style, text: string): string {
  return styleText(style, text, { stream: process.stdout });
}
