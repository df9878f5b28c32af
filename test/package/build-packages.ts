import { execa } from 'execa';

/** Makes the packages before the first test of the project, where `npm run test:hosts` looks for them too. */
export async function setup(): Promise<void> {
  // The gate has made them, and its other jobs read them meanwhile.
  if (process.env['GATE_PACKAGES_BUILT'] === 'yes') return;
  await execa('npm', ['run', '--silent', 'package']);
}
