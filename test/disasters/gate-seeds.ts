/** The seeds that the gate plays. */
export const GATE_SEEDS: readonly number[] = [2, 8, 14, 16, 28];

/** The matrix also plays these. With those of the gate, they have every kind of step and every choice. */
export const MATRIX_SEEDS: readonly number[] = [
  3, 4, 5, 6, 9, 10, 13, 15, 17, 18, 21, 23, 24, 26, 29, 38, 58,
];
