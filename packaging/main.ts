import { makePackages, ROOT, writeSums } from './make-packages.ts';
import { readOptions, USAGE } from './options.ts';

try {
  const options = readOptions(process.argv.slice(2), ROOT);
  await writeSums(options.outputDirectory, (await makePackages(options)).files);
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  if (error instanceof TypeError) process.stderr.write(`${USAGE}\n`);
  process.exitCode = 1;
}
