import { SeededRandom } from '../../../simulation/seeded-random.ts';

// What happens in a seed. Pure.

const REPAIRS = [
  'restore-tool',
  'force-new-cluster',
  'founded-again',
  'data-put-back',
  'vm-put-back',
  'return-to-ended',
] as const;
/** Before 3.7, a transaction with a refused read can make the members of a cluster differ. */
const OF_ONE_MEMBER = [
  'no-permission',
  'quota',
  'compacted-revision',
  'future-revision',
  'unknown-lease',
  'failed-comparison',
  'upgrade',
  'downgrade',
  'clock-set-back',
  'clock-set-forward',
] as const;
const OF_THREE_MEMBERS = ['skewed-clock', 'slow-follower'] as const;

/** They come in this order, because the member that skipped writes is not repaired. */
const OF_A_FOLLOWER = ['snapshot-from-leader', 'skipped-writes'] as const;
/** No client writes for some seconds after each fault. */
const QUIET = 'quiet-time';

export type Choice =
  | (typeof REPAIRS | typeof OF_ONE_MEMBER | typeof OF_THREE_MEMBERS | typeof OF_A_FOLLOWER)[number]
  | typeof QUIET;

/** The seeds 1 to 8 together have every choice, and so do 9 to 16, and so on. */
export const SEEDS_OF_ROUND = REPAIRS.length + 2;

export function choicesOf(seed: number): Choice[] {
  const round = Math.ceil(seed / SEEDS_OF_ROUND);
  const random = SeededRandom.of(round, 4);
  const others = shuffled(OF_ONE_MEMBER, random);
  const hands: Choice[][] = REPAIRS.map((repair, hand) =>
    shuffled([repair, ...others.filter((_, place) => place % REPAIRS.length === hand)], random),
  );
  // This repair comes last, because it can leave only one member. It costs much, so some rounds lack it.
  hands.push(
    [...shuffled(OF_THREE_MEMBERS, random), random.pick(REPAIRS)].slice(0, round % 3 === 1 ? -1 : undefined),
    [...OF_A_FOLLOWER],
  );
  const all = hands.map((hand, place): Choice[] => (place % 3 === round % 3 ? [QUIET, ...hand] : hand));
  return shuffled(all, random)[seed % SEEDS_OF_ROUND] ?? [];
}

export function membersFor(choices: readonly Choice[]): 1 | 3 {
  return [...OF_THREE_MEMBERS, ...OF_A_FOLLOWER].some((choice) => choices.includes(choice)) ? 3 : 1;
}

function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}
