/** Whether tests run more cases, as in `npm run test:matrix`. It never hides a whole feature. */
export const RUNS_ALL = process.env['LIFEBOAT_ALL_CASES'] !== undefined;
