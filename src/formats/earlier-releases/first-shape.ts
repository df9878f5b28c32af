// The first release (d7b1167) also wrote "version 1", but with other names. These functions convert
// its shape before the schema checks it. They return any other value as it is. The files do not change.

type Fields = Readonly<Record<string, unknown>>;

/** The first release had no limit for texts of the operator. */
const MAX_TEXT_CHARS = 8192;
const MAX_VERIFICATIONS = 64;

const SLOTS = new Map([
  ['first', 'commit'],
  ['second', 'acceptance'],
]);
const STEPS = new Map([
  ['rehearse', 'test-restore'],
  ['prove-set-aside', 'verify-set-aside'],
]);
const EVENTS = new Map([['put-back', 'restore-keys']]);

/** The record of `test-restore-schedule.json` in the first release. */
export const FIRST_TEST_RESTORE_RECORD = 'drill-schedule.json';

export function convertManifest(manifest: unknown): unknown {
  if (!isFields(manifest) || !Array.isArray(manifest['proofs'])) return manifest;
  return { verifications: manifest['proofs'].slice(-MAX_VERIFICATIONS), ...shortened(manifest, 'note') };
}

export function convertDecision(decided: unknown): unknown {
  if (!isFields(decided) || !('rehearsal' in decided)) return decided;
  return { testRestore: decided['rehearsal'], ...shortened(decided, 'reason') };
}

export function convertJournalEntry(entry: unknown): unknown {
  return isFields(entry) ? renamed(renamed(entry, 'slot', SLOTS), 'step', STEPS) : entry;
}

export function convertAuditEvent(event: unknown): unknown {
  return isFields(event) ? renamed(renamed(event, 'slot', SLOTS), 'event', EVENTS) : event;
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

function renamed(fields: Fields, key: string, names: ReadonlyMap<unknown, string>): Fields {
  const name = names.get(fields[key]);
  return name === undefined ? fields : { ...fields, [key]: name };
}

function shortened(fields: Fields, key: string): Fields {
  const text = fields[key];
  return typeof text === 'string' ? { ...fields, [key]: text.slice(0, MAX_TEXT_CHARS) } : fields;
}
