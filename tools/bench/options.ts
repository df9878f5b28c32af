import { parseArgs } from 'node:util';

export interface BenchOptions {
  /** Size of the database, in MiB; the large one has four times as much. */
  readonly sizeMib: number;
  /** In the database of `recovery`; the large one has ten times as many. */
  readonly objects: number;
  readonly rounds: number;
  /** Of each round of `log`. */
  readonly seconds: number;
  /** In the long log of `log-memory`. The short one has a tenth. */
  readonly writes: number;
  /** Of `soak`. */
  readonly minutes: number;
  readonly snapshotMinutes: number;
  /** Only this benchmark. */
  readonly only?: string;
  readonly jsonFile?: string;
  /** A missed limit is an exit status of 1. */
  readonly isStrict: boolean;
}

const FULL = {
  sizeMib: 1024,
  objects: 20_000,
  rounds: 5,
  seconds: 60,
  writes: 1_000_000,
  minutes: 60,
} as const;
const QUICK = { sizeMib: 128, objects: 5000, rounds: 3, seconds: 20, writes: 200_000, minutes: 15 } as const;
const SNAPSHOT_MINUTES = 30;

export const USAGE = `npm run bench -- [options]
  --only NAME    recovery, recovery-writes, recovery-flat, recovery-log, recovery-large,
                 recovery-large-writes, snapshot-save, snapshot-save-no-wait, snapshot-save-large,
                 snapshot-verify, snapshot-verify-small, restore-stage, page, upload, upload-busy,
                 restore, log, replay, changes, soak, pieces or log-memory
  --objects N    recovery: objects in etcd (default ${FULL.objects}; the large one has ten times as many)
  --size-mib N   size of the database (default ${FULL.sizeMib}; the large one has four times as much)
  --rounds N     paired rounds (default ${FULL.rounds})
  --seconds N    log: the length of a round; changes: a tenth of the listed time (default ${FULL.seconds})
  --writes N     log-memory: writes in the long log (default ${FULL.writes}; the short one has a tenth)
  --minutes N    soak: its length (default ${FULL.minutes})
  --snapshot-minutes N   soak: the time between two snapshots (default ${SNAPSHOT_MINUTES}, as after init)
  --quick        ${QUICK.objects} objects, ${QUICK.sizeMib} MiB, ${QUICK.rounds} rounds, ${QUICK.seconds} seconds, ${QUICK.writes} writes and ${QUICK.minutes} minutes
  --json FILE    also write the results there
  --strict       exit with 1 when a limit is missed
`;

/** Throws an `Error` that says which option makes no sense. */
export function parseOptions(args: readonly string[]): BenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string' },
      json: { type: 'string' },
      'size-mib': { type: 'string' },
      objects: { type: 'string' },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      writes: { type: 'string' },
      minutes: { type: 'string' },
      'snapshot-minutes': { type: 'string' },
      quick: { type: 'boolean' },
      strict: { type: 'boolean' },
    },
  });
  const defaults = values.quick === true ? QUICK : FULL;
  return {
    sizeMib: count('--size-mib', values['size-mib'], defaults.sizeMib),
    objects: count('--objects', values.objects, defaults.objects),
    rounds: count('--rounds', values.rounds, defaults.rounds),
    seconds: count('--seconds', values.seconds, defaults.seconds),
    writes: count('--writes', values.writes, defaults.writes),
    minutes: count('--minutes', values.minutes, defaults.minutes),
    snapshotMinutes: count('--snapshot-minutes', values['snapshot-minutes'], SNAPSHOT_MINUTES),
    isStrict: values.strict ?? false,
    ...(values.only === undefined ? {} : { only: values.only }),
    ...(values.json === undefined ? {} : { jsonFile: values.json }),
  };
}

function count(option: string, text: string | undefined, otherwise: number): number {
  if (text === undefined) return otherwise;
  if (/^[1-9]\d{0,7}$/.test(text)) return Number(text);
  throw new Error(`${option} takes a whole number above 0, not ${JSON.stringify(text)}`);
}
