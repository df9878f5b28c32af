import { AgentError } from '../../base/errors/agent-error.ts';
import {
  MAX_NEEDS,
  NO_ENCRYPTION,
  SAMPLE_BYTES,
  type EncryptionNeed,
} from '../../formats/snapshot/encryption-keys.ts';
import type { PageFile } from '../bbolt/page-file.ts';
import { KeyTable } from '../mvcc/changes/key-table.ts';
import type { KeyspaceEntry } from '../mvcc/changes/keyspace-entries.ts';
import { findPrefixes, PAGES_SEARCHED } from './find-prefixes.ts';
import { DEFAULT_PREFIX, parseObjectKey } from './object-key.ts';
import { encryptionKeyOf } from './stored-object.ts';
import { valueOfChange, visitChanges } from './visit-changes.ts';

const NO_GROUP = -1;

/**
 * Finds the encryption keys without which an API server cannot read the newest revision. Older revisions do
 * not count: a restore marks them as compacted. Reads the file once, and decodes no object.
 *
 * @throws {AgentError} `FRAME_TOO_LARGE` for more than `MAX_NEEDS`, and the errors of `visitChanges`.
 */
export async function findEncryptionNeeds(file: PageFile, signal: AbortSignal): Promise<EncryptionNeed[]> {
  const [prefix = DEFAULT_PREFIX] = await findPrefixes(file, PAGES_SEARCHED, signal);
  const tally = new Tally();
  const onChange = (key: string, change: KeyspaceEntry): void => {
    const object = parseObjectKey(key, prefix);
    if (object !== undefined) tally.add(object.path, change);
  };
  await visitChanges(file, { onChange }, signal);
  const needs = tally.needs();
  if (needs.length <= MAX_NEEDS) return needs;
  throw new AgentError('FRAME_TOO_LARGE', `more than ${MAX_NEEDS} pairs of a resource and a key are in use`);
}

/** The live objects of one resource with one key. */
interface Group {
  readonly index: number;
  readonly path: string;
  readonly key: string;
  readonly sample: Buffer;
  sampleBytes: number;
  objects: number;
}

class Tally {
  readonly #groups: Group[] = [];
  readonly #byName = new Map<string, Group>();
  /** The index of the group of each object. */
  readonly #groupOf = new KeyTable();

  add(path: string, change: KeyspaceEntry): void {
    const object = { bytes: change.bytes, start: change.head.keyStart, end: change.head.keyEnd };
    const before = this.#groups[this.#groupOf.get(object)];
    const group = change.isTombstone ? undefined : this.#join(path, valueOfChange(change));
    if (before !== undefined) before.objects -= 1;
    if (before !== group) this.#groupOf.set(object, group?.index ?? NO_GROUP);
  }

  needs(): EncryptionNeed[] {
    return this.#groups
      .filter(({ objects }) => objects > 0)
      .map(({ path, key, sample, sampleBytes }) => ({
        path,
        key,
        sample: sample.toString('base64', 0, sampleBytes),
      }));
  }

  /** Plain Secrets count too: an API server cannot read them after `identity` left its configuration. */
  #join(path: string, value: Buffer): Group | undefined {
    const key =
      encryptionKeyOf(value.subarray(0, SAMPLE_BYTES)) ?? (path === 'secrets' ? NO_ENCRYPTION : undefined);
    if (key === undefined) return undefined;
    const name = `${path}\0${key}`;
    let group = this.#byName.get(name);
    if (group === undefined) {
      const sample = Buffer.alloc(SAMPLE_BYTES);
      group = { index: this.#groups.length, path, key, sample, sampleBytes: 0, objects: 0 };
      this.#groups.push(group);
      this.#byName.set(name, group);
    }
    group.objects += 1;
    if (key !== NO_ENCRYPTION) group.sampleBytes = value.copy(group.sample);
    return group;
  }
}
