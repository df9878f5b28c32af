// The counts of one run or of many. Pure.

export const EMPTY_TALLY = {
  equal: 0,
  wrong: 0,
  refusedInside: 0,
  refusedOutside: 0,
  /** Of `refusedOutside`: times in a stall or an election, or in a store with the marks of two clocks. */
  refusedUncertain: 0,
  askedInside: 0,
  /** A refusal said what it needs, and the second answer counts. */
  askedWithKey: 0,
  askedWithHistory: 0,
  askedWithNewerEtcd: 0,
  /** Bases that came after the longest disturbed stretch. */
  lateBases: 0,
  /** Members with other data that the status named only after a minute. */
  lateNamings: 0,
  /** Problems about histories or members that the story does not justify. */
  falseAlarms: 0,
  disturbedMs: 0,
  playedMs: 0,
};
export type Tally = typeof EMPTY_TALLY;

const MOST_REFUSED_SHARE = 0.01;

export function sumOf(tallies: readonly Tally[]): Tally {
  const sum = { ...EMPTY_TALLY };
  for (const tally of tallies)
    for (const name of Object.keys(sum) as (keyof Tally)[]) sum[name] += tally[name];
  return sum;
}

export function refusesTooMany(tally: Tally): boolean {
  return tally.refusedOutside > MOST_REFUSED_SHARE * (askedIn(tally) - tally.askedInside);
}

export function pointsText(tally: Tally): string {
  const { equal, refusedInside, refusedOutside, wrong } = tally;
  return `${askedIn(tally)} points asked, ${equal} equal, ${refusedInside + refusedOutside} refused, ${wrong} wrong`;
}

export function tallyLines(tally: Tally): string[] {
  const { askedInside, refusedOutside, disturbedMs, playedMs } = tally;
  const outside = askedIn(tally) - askedInside;
  return [
    pointsText(tally),
    `inside disturbed stretches: ${tally.refusedInside} of ${askedInside} refused`,
    `outside them: ${refusedOutside} of ${outside} refused (${percent(refusedOutside / outside)}, limit ${percent(MOST_REFUSED_SHARE)}), ${tally.refusedUncertain} of these in a stall, an election or a store with two clocks`,
    `asked again as a refusal advised: ${tally.askedWithKey} with the key, ${tally.askedWithHistory} with a history, ${tally.askedWithNewerEtcd} with a newer etcd`,
    `disturbed: ${percent(disturbedMs / playedMs)} of ${(playedMs / 1000).toFixed(0)} s, with ${tally.lateBases} late bases`,
    `false alarms: ${tally.falseAlarms}, wrong members that were named late: ${tally.lateNamings}`,
  ];
}

function askedIn({ equal, wrong, refusedInside, refusedOutside }: Tally): number {
  return equal + wrong + refusedInside + refusedOutside;
}

function percent(share: number): string {
  return `${(100 * (share || 0)).toFixed(1)} %`;
}
