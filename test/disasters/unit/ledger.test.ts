import { expect, test } from 'vitest';
import { Ledger } from '../ledger.ts';

function ledger(): Ledger {
  const made = new Ledger();
  made.record({ kind: 'put', id: 1, outcome: 'acknowledged' });
  made.record({ kind: 'put', id: 2, outcome: 'acknowledged' });
  made.record({ kind: 'removal', id: 1, outcome: 'acknowledged' });
  made.record({ kind: 'put', id: 3, outcome: 'unknown' });
  return made;
}

test('a deleted key that is back is a lost revision, and a write without an answer can be one', () => {
  expect(ledger().continueWith(new Set(['/written/1', '/data/1']))).toEqual({ atLeast: 2, atMost: 3 });
});

test('nothing is lost if the cluster has all writes', () => {
  const keys = new Set(['/written/1', '/written/2', '/data/2', '/written/3', '/data/3']);
  expect(ledger().continueWith(keys)).toEqual({ atLeast: 0, atMost: 0 });
});

test('a second restore does not lose again what the first one lost', () => {
  const twice = ledger();
  twice.continueWith(new Set(['/written/1', '/data/1']));
  expect(twice.removable()).toEqual([1]);
  expect(twice.continueWith(new Set())).toEqual({ atLeast: 1, atMost: 1 });
});
