import { readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { generatedDocuments } from './documents.ts';

// --write: update the generated documents. --check: fail if they are outdated.

const write = process.argv.includes('--write');
if (write === process.argv.includes('--check')) throw new Error('expected either --write or --check');

for (const { file, text } of await generatedDocuments()) {
  const path = fileURLToPath(file);
  const found = await readFile(path, 'utf8').catch(() => '');
  if (found === text) continue;
  if (write) {
    await writeFile(path, text);
  } else {
    process.stderr.write(`${path} is outdated. Run \`npm run docs\`\n`);
    process.exitCode = 1;
  }
}
