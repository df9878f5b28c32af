import { join } from 'node:path';

// Some tests change PATH.
process.env['LIFEBOAT_TEST_NODE'] = process.execPath;

/**
 * Takes the place of `process.execPath`, and starts the program under test with less than half of the CPU time.
 * The tests of the process itself, the demo, the packages and the hosts start it as users do.
 */
export const QUICK_NODE = join(import.meta.dirname, 'quick-node.sh');
