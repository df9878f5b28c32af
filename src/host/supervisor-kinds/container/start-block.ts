import { lchown, lstat, mkdir, open, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pathExists } from '../../../base/files/directories.ts';
import { removeDurably, syncDirectory } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { parseOwner } from '../../../etcd/data-directory/ownership.ts';

const EXPLANATION = 'etcd does not start while this file exists. `lifeboat status` says why it is here.\n';

/**
 * A file in the data directory that ends each start of etcd before it opens any data. An engine has
 * no hold, and this one also works for a container that is made anew. A running etcd ignores it.
 *
 * etcd takes the name `proxy` for the data of a v2 proxy. It refuses that beside `member`. Alone, 3.4
 * and 3.5 fail because it is no directory, and later releases have no such proxy (etcd:
 * server/etcdmain/etcd.go, identifyDataDirOrDie).
 */
export class StartBlock {
  readonly #dataDir: string;
  readonly #owner: string | undefined;
  readonly #path: string;

  /** @param owner - Of a data directory that must be created. */
  constructor(dataDir: string, owner: string | undefined) {
    this.#dataDir = dataDir;
    this.#owner = owner;
    this.#path = join(dataDir, 'proxy');
  }

  async isPlaced(): Promise<boolean> {
    return (await ifPresent(lstat(this.#path))) !== undefined;
  }

  /** Does nothing if the whole volume is missing, because only the engine may create that. */
  async place(): Promise<void> {
    const parent = await ifPresent(stat(dirname(this.#dataDir)));
    if (parent === undefined) return;
    if (!(await pathExists(this.#dataDir))) {
      const { uid, gid } = this.#owner === undefined ? parent : await parseOwner(this.#owner);
      await mkdir(this.#dataDir, { recursive: true, mode: 0o700 });
      await lchown(this.#dataDir, uid, gid);
      await syncDirectory(dirname(this.#dataDir));
    }
    if (!(await this.isPlaced())) {
      await using file = await open(this.#path, 'wx', 0o600);
      // Only the name counts, so the block also works on a full disk.
      await file.writeFile(EXPLANATION).catch(() => undefined);
    }
    await syncDirectory(this.#dataDir);
  }

  async remove(): Promise<void> {
    if (await this.isPlaced()) await removeDurably(this.#path);
  }
}
