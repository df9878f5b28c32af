import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cacheRoot } from './etcd-releases.ts';

/** The Go module that pins versitygw and, in go.sum, every hash. */
const MODULE = join(import.meta.dirname, 's3-server-module');

export interface PinnedS3Server {
  readonly version: string;
  readonly moduleDirectory: string;
  readonly source: string;
  /** SHA-256 of go.mod and go.sum. A build with another pin is not reused. */
  readonly pin: string;
  /** The directory of the build. Either complete or missing. */
  readonly directory: string;
}

export function pinnedS3Server(): PinnedS3Server {
  const goMod = readFileSync(join(MODULE, 'go.mod'), 'utf8');
  const goSum = readFileSync(join(MODULE, 'go.sum'), 'utf8');
  const version = /github\.com\/versity\/versitygw v(\S+)/.exec(goMod)?.[1];
  if (version === undefined) throw new Error(`${MODULE}/go.mod does not require versitygw`);
  return {
    version,
    moduleDirectory: MODULE,
    source: 'github.com/versity/versitygw/cmd/versitygw',
    pin: createHash('sha256').update(goMod).update('\0').update(goSum).digest('hex'),
    directory: join(cacheRoot(), `versitygw-${version}`),
  };
}

/** Whether the server is built from the current module. The build contains its pin. */
export function isS3ServerBuilt({ directory, pin }: PinnedS3Server): boolean {
  try {
    return readFileSync(join(directory, 'pin'), 'utf8') === pin;
  } catch {
    return false;
  }
}
