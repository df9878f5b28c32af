import { createPrivateKey } from 'node:crypto';
import { expect, test } from 'vitest';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';

test('only --verbose and JSON show the text of OpenSSL', async () => {
  await using agent = await startControlAgent({
    'cluster.status': () => {
      createPrivateKey('no key');
      throw new Error('the key was accepted');
    },
  });
  const status = (...more: string[]) => typed(['status', '--all', '--socket', agent.socketPath, ...more]);
  expect((await status()).stderr).toContain(': no private key in PEM format was found\n');
  expect((await status('--verbose')).stderr).toContain('DECODER routines');
  expect((await status('-o', 'json')).stdout).toContain('DECODER routines');
});
