import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../src/base/time/clock.ts';
import { AuditLog } from '../../../src/host/audit/audit-log.ts';
import { endOfTrust, NO_SIGNERS, withDistrust } from '../../../src/host/identity/signers.ts';
import { SignerList } from '../../../src/mesh/signer-list.ts';
import { silentLog } from '../../support/silent-log.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const AFTER = '2026-11-23T15:00:00.000Z';
const [H2, H3] = [{ name: 'h2' }, { name: 'h3' }];

async function makeHost() {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const options = { stateDir: directory.path, log: silentLog };
  const audit = await AuditLog.open({ ...options, clock: systemClock });
  const open = (names: readonly string[], recovered = NO_SIGNERS) =>
    SignerList.open({ ...options, audit, names, recovered });
  return { audit, open };
}

test('remembers peers that left the configuration, and finds those of an earlier release in the audit log', async () => {
  const { audit, open } = await makeHost();
  await audit.append({ event: 'peer-call', peer: 'h0', call: 'snapshot.download' });
  await open(['h1', 'h2']);

  expect((await open(['renamed'])).signers.names).toEqual(['h0', 'h1', 'h2', 'renamed']);
});

test('a recovery file brings its distrust, and does not undo a later correction', async () => {
  const { open } = await makeHost();
  const recovered = withDistrust(NO_SIGNERS, [H3], AFTER);
  const list = await open([], recovered);
  expect(endOfTrust(list.signers, H3)).toBe(AFTER);

  await list.distrust([H3], undefined, 'root');

  expect(endOfTrust((await open([], recovered)).signers, H3)).toBeUndefined();
});

test('a peer has no say about itself, and none at all once it is distrusted', async () => {
  const { audit, open } = await makeHost();
  const list = await open(['h1', 'h2', 'h3']);
  await list.learn(H3, { names: [], distrusted: [{ ...H3, serial: 900 }] });
  await list.learn(H2, { names: ['h0'], distrusted: [{ ...H3, after: AFTER, serial: 1 }] });
  await list.learn(H3, { names: ['other'], distrusted: [{ ...H2, after: AFTER, serial: 1 }] });

  expect(list.signers).toEqual({
    names: ['h0', 'h1', 'h2', 'h3'],
    distrusted: [{ ...H3, after: AFTER, serial: 1 }],
  });
  expect(await audit.find(() => true)).toMatchObject([
    { action: 'learned', by: 'h2', agent: 'h0' },
    { action: 'learned', by: 'h2', agent: 'h3', reason: `distrust what it stored after ${AFTER}` },
  ]);
});
