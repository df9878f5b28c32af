import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { terminalSvg, type TerminalLine } from './terminal-svg.ts';

// Runs the demo, and writes docs/demo.svg with its output, colours and timing.

const MAIN = fileURLToPath(new URL('main.ts', import.meta.url));
const SVG = fileURLToPath(new URL('../../docs/demo.svg', import.meta.url));
/** The recording starts this long before the first output. Starting the cluster takes longer. */
const FIRST_OUTPUT_MS = 800;

const demo = execa(process.execPath, ['--import', 'tsx', MAIN], {
  env: { FORCE_COLOR: '1' },
  stdin: 'ignore',
  stderr: 'inherit',
});
const lines: TerminalLine[] = [{ text: '$ npm run demo', atMs: 0 }];
let firstMs: number | undefined;
for await (const text of createInterface({ input: demo.stdout })) {
  firstMs ??= performance.now();
  lines.push({ text, atMs: FIRST_OUTPUT_MS + performance.now() - firstMs });
}
await demo;
await writeFile(SVG, terminalSvg(lines));
