import { expect, test } from 'vitest';
import {
  extendTrust,
  type AgentKey,
  type Endorsement,
} from '../../../../../src/backup/offsite/signatures/extend-trust.ts';
import type { Distrust } from '../../../../../src/formats/agents/signers.ts';
import { endOfTrust } from '../../../../../src/host/identity/signers.ts';

function key(name: string): AgentKey {
  return { name, certificateSha256: `key of ${name}`, certificate: '' };
}

function distrust(name: string, afterMs: number | undefined, serial = 1): Distrust {
  const after = afterMs === undefined ? {} : { after: new Date(afterMs).toISOString() };
  return { name, certificateSha256: key(name).certificateSha256, serial, ...after };
}

function says(by: string, storedAtMs: number, names: string[], distrusted: Distrust[] = []): Endorsement {
  return { by: key(by), storedAtMs, keys: [by, ...names].map(key), distrusted };
}

/** Returns each trusted host, with the end of its trust if there is one. */
function trusted(
  kit: string[],
  endorsements: Endorsement[],
  distrusted: Distrust[] = [],
  peers: string[] = [],
): string[] {
  const peerKeys = peers.map((name) => key(name).certificateSha256);
  const added = extendTrust(
    { keys: kit.map(key), signers: { names: [], distrusted }, peerKeys },
    endorsements,
  );
  const signers = { names: [], distrusted: [...distrusted, ...added.distrusted] };
  return [...kit.map(key), ...added.keys]
    .map((each) => [each.name, endOfTrust(signers, each)] as const)
    .map(([name, end]) => (end === undefined ? name : `${name} until ${Date.parse(end)}`))
    .sort();
}

test('trust follows a chain of any order, and never comes from a stranger', () => {
  const chain = [says('c', 3, ['d']), says('b', 2, ['c']), says('a', 1, ['b'])];
  const stranger = says('x', 1, ['a', 'y'], [distrust('b', 0)]);
  expect(trusted(['a'], [stranger, ...chain])).toEqual(['a', 'b', 'c', 'd']);
});

test('a distrusted host adds no key after its end, and the keys that only it added before share the end', () => {
  const endorsements = [says('b', 5, ['c', 'early']), says('b', 20, ['late']), says('a', 6, ['c'])];
  expect(trusted(['a', 'b'], endorsements, [distrust('b', 10)])).toEqual([
    'a',
    'b until 10',
    'c',
    'early until 10',
  ]);
});

test('a host that is distrusted here accuses nobody, also not through a key that it made', () => {
  const endorsements = [says('b', 5, ['x'], [distrust('a', 0)]), says('x', 6, [], [distrust('a', 0)])];
  expect(trusted(['a', 'b'], endorsements, [distrust('b', 10)])).toContain('a');
});

test('an old kit learns of a distrust, also in its only key, and the hosts that joined before stay trusted', () => {
  const endorsements = [says('a', 1, ['b']), says('b', 15, [], [distrust('a', 10)]), says('a', 12, ['x'])];
  expect(trusted(['a'], endorsements)).toEqual(['a until 10', 'b']);
});

test('only its author or a later decision in the kit takes a distrust back', () => {
  const accused = [says('a', 15, ['b'], [distrust('b', 10)]), says('b', 5, ['x'])];
  const undone = distrust('b', undefined, 2);
  const byOthers = [says('b', 16, [], [undone]), says('x', 16, [], [undone])];
  expect(trusted(['a'], [...accused, ...byOthers])).toContain('b until 10');
  expect(trusted(['a'], [...accused, says('a', 17, ['b'], [undone])])).toContain('b');
  expect(trusted(['a', 'b'], accused, [undone])).toContain('b');
});

test('two hosts that accuse each other both lose the trust, but the store has no say about a present peer', () => {
  const endorsements = [says('b', 11, [], [distrust('a', 10)]), says('a', 12, [], [distrust('b', 10)])];
  expect(trusted(['a', 'b'], endorsements)).toEqual(['a until 10', 'b until 10']);
  expect(trusted(['a', 'b'], endorsements, [], ['a'])).toEqual(['a', 'b until 10']);
});
