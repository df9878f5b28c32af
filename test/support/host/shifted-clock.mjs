// `node --import` of this module shifts `Date.now()` by the milliseconds in the file LIFEBOAT_TEST_CLOCK.
// The monotonic clock goes on, as when somebody sets the clock of a host.
import { readFileSync } from 'node:fs';

const realNow = Date.now;
const file = process.env.LIFEBOAT_TEST_CLOCK;
if (file !== undefined) Date.now = () => realNow() + Number(readFileSync(file, 'latin1'));
