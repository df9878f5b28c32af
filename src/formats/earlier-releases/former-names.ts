// Public names of earlier releases, and what they are called today. Programs that use them keep working. Only the
// edges read this table: the command line, the configuration loader, the control socket and `/metrics`. Nothing that
// is stored or sent to a peer contains these names. Never remove an entry.
import type { ErrorCode } from '../../base/errors/error-codes.ts';

export interface FormerName {
  readonly former: string;
  readonly today: string;
}

/** A renamed field of a JSON or YAML document. */
export interface FormerField extends FormerName {
  /** The path of the object that has the field. `[]` means each item of a list. Missing at the top level. */
  readonly within?: string;
}

const NO_TOOL = 'the agent restores without etcdutl and etcdctl';

/** By the words after `lifeboat`. */
export const FORMER_COMMANDS: readonly FormerName[] = [
  { former: 'drill run', today: 'snapshot test-restore' },
  { former: 'snapshot put-back', today: 'snapshot restore-keys' },
];

/** For every command that has today's option. */
export const FORMER_OPTIONS: readonly FormerName[] = [
  { former: '--no-rehearsal', today: '--no-test-restore' },
];

export const FORMER_SECTIONS: readonly FormerName[] = [{ former: 'drill', today: 'testRestore' }];

/** Configuration keys without a successor. */
export const IGNORED_KEYS: readonly {
  readonly section: string;
  readonly key: string;
  readonly why: string;
}[] = [{ section: 'restore', key: 'tool', why: NO_TOOL }];

/**
 * Fields of results, by the first word of the command or of the control method. A field comes before the one that
 * contains it.
 */
export const FORMER_FIELDS: Readonly<Record<string, readonly FormerField[]>> = {
  status: [
    { within: 'snapshots.newestVerified', former: 'proofs', today: 'verifications' },
    { within: 'snapshots.newestBooted', former: 'proofs', today: 'verifications' },
    { within: 'snapshots', former: 'newestProved', today: 'newestVerified' },
    { within: 'snapshots.running.operation', former: 'first', today: 'commit' },
    { within: 'snapshots.running.operation', former: 'second', today: 'acceptance' },
    { within: 'operations[]', former: 'first', today: 'commit' },
    { within: 'operations[]', former: 'second', today: 'acceptance' },
    { former: 'drills', today: 'testRestores' },
  ],
  snapshot: [
    { within: 'manifest', former: 'proofs', today: 'verifications' },
    { within: 'snapshots[]', former: 'proofs', today: 'verifications' },
  ],
  restore: [
    { within: 'decided', former: 'rehearsal', today: 'testRestore' },
    { former: 'first', today: 'commit' },
    { former: 'second', today: 'acceptance' },
    { within: 'operations[]', former: 'first', today: 'commit' },
    { within: 'operations[]', former: 'second', today: 'acceptance' },
  ],
  config: [{ within: 'config', former: 'drill', today: 'testRestore' }],
};

/** Methods of the control socket. */
export const FORMER_METHODS: readonly FormerName[] = [
  { former: 'drill.run', today: 'snapshot.test-restore' },
];

/** By today's name of the control method. */
export const FORMER_PARAMS: Readonly<Record<string, readonly FormerField[]>> = {
  'restore.plan': [{ former: 'rehearse', today: 'testRestore' }],
};

export const FORMER_METRICS: readonly FormerName[] = [
  { former: 'etcd_lifeboat_failed_proofs_total', today: 'etcd_lifeboat_failed_verifications_total' },
  ...['timestamp_seconds', 'size_bytes', 'revision'].map((end) => ({
    former: `etcd_lifeboat_newest_proved_snapshot_${end}`,
    today: `etcd_lifeboat_newest_verified_snapshot_${end}`,
  })),
  ...[
    'newest_booted_snapshot_timestamp_seconds',
    'stale_after_seconds',
    'running',
    'runs_total',
    'runs_missed_total',
    'runs_dropped_total',
    'next_run_timestamp_seconds',
    'last_run_timestamp_seconds',
    'last_run_duration_seconds',
    'last_run_outcome',
  ].map((end) => ({ former: `etcd_lifeboat_drill_${end}`, today: `etcd_lifeboat_test_restore_${end}` })),
];

/** `why`: why the error no longer occurs. */
type FormerCode = { readonly former: string } & ({ readonly today: ErrorCode } | { readonly why: string });

/** An error has only one code, so these are only listed in docs/errors.md. */
export const FORMER_CODES: readonly FormerCode[] = [
  { former: 'DRILL_RUNNING', today: 'TEST_RESTORE_RUNNING' },
  { former: 'DRILL_UNAVAILABLE', today: 'TEST_RESTORE_UNAVAILABLE' },
  { former: 'PUT_BACK_CONFLICT', today: 'RESTORE_KEYS_CONFLICT' },
  { former: 'PUT_BACK_INCOMPLETE', today: 'RESTORE_KEYS_INCOMPLETE' },
  { former: 'SNAPSHOT_LAST_PROVED', today: 'SNAPSHOT_LAST_VERIFIED' },
  { former: 'SNAPSHOT_UNPROVED', today: 'SNAPSHOT_UNVERIFIED' },
  { former: 'RESTORE_TOOL_FAILED', why: NO_TOOL },
  { former: 'RESTORE_TOOL_MISSING', why: NO_TOOL },
  { former: 'RESTORE_TOOL_UNFIT', why: NO_TOOL },
  { former: 'SET_ASIDE_UNKNOWN', why: '`restore clean` succeeds if there is nothing to remove' },
];

/** The line that tells the operator today's name. */
export function renamedText({ former, today }: FormerName): string {
  return `\`${former}\` is a former name: use \`${today}\``;
}
