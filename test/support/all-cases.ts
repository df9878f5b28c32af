/** Whether tests also run their long cases, as in `npm run test:matrix`. */
export const RUNS_ALL = process.env['LIFEBOAT_ALL_CASES'] !== undefined;
