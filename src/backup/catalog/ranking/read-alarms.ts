import { databaseOf } from '../../../etcd/data-directory/paths.ts';
import type { Verifier } from '../verify/verifier.ts';
import type { Alarms } from './find-latest.ts';

const TIMEOUT_MS = 5000;

/**
 * Returns the alarms in the database of a member, running or not. `undefined` if it cannot be read, or
 * has no keys: a new member knows nothing of the lost cluster.
 */
export async function readAlarms(verifier: Verifier, dataDir: string): Promise<Alarms | undefined> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const facts = await verifier.readFacts(databaseOf(dataDir), signal).catch(() => undefined);
  return facts !== undefined && facts.revision > 1 ? facts.alarms : undefined;
}
