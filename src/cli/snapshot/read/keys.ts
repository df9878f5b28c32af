import { isUtf8 } from 'node:buffer';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { hasControlCharacters } from '../../../base/text/control-characters.ts';
import { findLastChange } from '../../../etcd/mvcc/changes/find-last-change.ts';
import { rangeOfPrefix } from '../../../etcd/mvcc/changes/key-range.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { LiveKey } from '../../../etcd/mvcc/live-keys/live-key.ts';
import { liveKeys } from '../../../etcd/mvcc/live-keys/live-keys.ts';
import type { Session } from '../../session.ts';
import { verbatim } from '../../terminal/printable.ts';
import { writeLines } from '../../terminal/write-lines.ts';
import { keyFacts, keyFields } from '../choose/key-document.ts';
import type { ObjectQuery } from '../choose/object-options.ts';
import { lookInto, showReading, type OpenSnapshot } from '../choose/open-snapshot.ts';
import { selectObjects } from '../choose/select-objects.ts';

export interface KeysInput {
  readonly prefix?: Buffer;
  readonly objects: ObjectQuery | undefined;
  readonly revision?: number;
  readonly scratchDirectory: string;
}

/** `lifeboat snapshot keys`: prints one line for each key. In JSON, the line has the metadata but no value. */
export async function listKeys(
  session: Session,
  which: string,
  { limit, prefix, objects, ...input }: KeysInput & { readonly limit?: number },
): Promise<number> {
  return await lookInto(session, [which], async ([snapshot], signal) => {
    if (snapshot === undefined) return 0;
    const { filter, fieldsOf } = await selectObjects([snapshot], objects, signal);
    const lineOf = (key: LiveKey): string =>
      session.isJson ? keyLine(key, fieldsOf(key.key)) : keyText(key.key);
    const ranges = prefix === undefined ? {} : { ranges: [rangeOfPrefix(prefix)] };
    const reading = showReading(session, snapshot);
    const keys = liveKeys(snapshot.file, { ...input, ...ranges, ...filter, ...reading }, signal);
    try {
      await writeLines(lines(keys, lineOf, limit), session.surroundings);
    } finally {
      reading.onRead();
    }
    return 0;
  });
}

async function* lines(
  keys: AsyncIterable<LiveKey>,
  lineOf: (key: LiveKey) => string,
  limit: number | undefined,
): AsyncGenerator<string> {
  let count = 0;
  for await (const key of keys) {
    yield lineOf(key);
    count += 1;
    if (count === limit) return;
  }
}

function keyLine(key: LiveKey, more: object): string {
  return JSON.stringify({
    ...keyFields(key.key),
    ...keyFacts(key),
    valueSizeBytes: key.valueSizeBytes,
    ...more,
  });
}

interface GetInput {
  readonly key: Buffer;
  readonly revision?: number;
}

/**
 * `lifeboat snapshot get`: writes the exact bytes of the value. A terminal gets it as text, with escapes.
 *
 * @throws {AgentError} `KEY_UNKNOWN`; what `lookInto` and `findLastChange` throw.
 */
export async function getKey(session: Session, which: string, input: GetInput): Promise<number> {
  return await lookInto(session, [which], async ([snapshot], signal) => {
    if (snapshot === undefined) return 0;
    const change = await findLastChange(snapshot.file, input, signal);
    if (change === undefined || change.isTombstone) throw unknownKey(snapshot, input, change?.modRevision);
    const { head, bytes } = change;
    const value = bytes.subarray(head.valueStart, head.valueEnd);
    if (session.isJson) {
      session.printJson({ ...keyFields(input.key), ...keyFacts(head), value: value.toString('base64') });
      return 0;
    }
    const { stdout } = session.surroundings.terminal;
    if (stdout.isTTY === true) showValue(session, value);
    else stdout.write(value);
    return 0;
  });
}

function showValue(session: Session, value: Buffer): void {
  const isText = isUtf8(value);
  const lines = isText ? value.toString().split('\n') : [keyText(value)];
  session.printText(verbatim(lines));
  if (!isText || lines.some(hasControlCharacters))
    session.note([
      'The value is shown with escapes. For its exact bytes, redirect the output to a file or a pipe.',
    ]);
}

function unknownKey(
  { name, path }: OpenSnapshot,
  { key, revision }: GetInput,
  deletedAt: number | undefined,
): AgentError {
  const at = revision === undefined ? '' : ` at revision ${revision}`;
  const since = deletedAt === undefined ? '' : `; it was deleted at revision ${deletedAt}`;
  return new AgentError('KEY_UNKNOWN', `${name} has no key ${keyText(key)}${at}${since}`, {
    details: { path, ...(deletedAt === undefined ? {} : { deletedAt }) },
  });
}
