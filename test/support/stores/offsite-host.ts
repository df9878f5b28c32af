import { onTestFinished } from 'vitest';
import type { OffsiteContext } from '../../../src/backup/offsite/store/offsite-context.ts';
import { OwnClaim } from '../../../src/backup/offsite/store/own-claim.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { silentLog } from '../silent-log.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

export const LOCATION = 'the store of the test';

/** The parts of `OffsiteContext` that decide whether a host without peers may write. It may, by default. */
export async function openClaim({ isOwner = true, clock = systemClock } = {}): Promise<
  Pick<OffsiteContext, 'location' | 'claim' | 'tellPeers' | 'cluster' | 'findings'>
> {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const claim = await OwnClaim.open({
    stateDir: directory.path,
    earlierClusterIds: [],
    clock,
    log: silentLog,
  });
  if (isOwner) await claim.extend({ location: LOCATION, clusterIds: [] });
  return {
    location: LOCATION,
    claim,
    tellPeers: () => Promise.resolve(),
    cluster: () => ({ id: undefined, undoneIds: [], isSuperseded: false }),
    findings: {},
  };
}
