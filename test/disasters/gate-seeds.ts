/** The seeds that the gate plays, in about six minutes. Together they have every kind of step. */
export const GATE_SEEDS: readonly number[] = [
  2, 3, 4, 5, 6, 8, 9, 10, 13, 14, 15, 16, 17, 18, 21, 23, 24, 26, 28, 29, 38, 58,
];
