import { readFileSync } from 'node:fs';
import { pruneCopies } from '../../../../src/backup/offsite/retention/prune-copies.ts';
import type { RemoteSettings } from '../../../../src/backup/stores/remote/remote-settings.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { MeshIdentity } from '../../../../src/mesh/agent-signature.ts';
import { KEEP_ONE, openCalls } from './signed-copies.ts';

// Removes the expired copies of the store that standard input describes. A test kills this process.
const { settings, identity } = JSON.parse(readFileSync(0, 'utf8')) as {
  readonly settings: RemoteSettings;
  readonly identity: MeshIdentity;
};
await pruneCopies(
  { store: openCalls(settings), identity, lineage: () => 'own', clock: systemClock },
  { keep: KEEP_ONE, dryRun: false, onRemoved: () => Promise.resolve() },
  new AbortController().signal,
);
