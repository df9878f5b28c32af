/** The seeds that the gate plays. Together they have every kind of step and every choice. */
export const GATE_SEEDS: readonly number[] = [2, 8, 9, 14, 16, 21, 28, 38];

/** The matrix also plays these, for more combinations. */
export const MATRIX_SEEDS: readonly number[] = [3, 4, 5, 6, 10, 13, 15, 17, 18, 23, 24, 26, 29, 58];
