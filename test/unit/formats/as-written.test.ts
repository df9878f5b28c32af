import { expect, test } from 'vitest';
import { canonicalSha256 } from '../../../src/formats/fields/canonical-json.ts';
import { parseMessage } from '../../../src/formats/fields/parse-message.ts';
import { advanceRequest } from '../../../src/formats/recovery/messages.ts';
import { isUndo, operationPlan, type OperationPlan } from '../../../src/formats/recovery/plan.ts';
import { lineOf, parseLines } from '../../../src/recovery/restore/journal/journal-lines.ts';
import { samplePlan, sampleUndo } from '../../support/control-samples.ts';

/** Adds a field to every object, as a later release can. */
function withUnknownFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withUnknownFields);
  if (typeof value !== 'object' || value === null) return value;
  const known = Object.entries(value).map(([key, inner]) => [key, withUnknownFields(inner)] as const);
  return { ...Object.fromEntries(known), later: [1] };
}

/** Sends a plan to a host, which writes it into its journal and reads it after a restart. */
function throughJournal(sent: unknown, { decided: { operation }, hash }: OperationPlan): OperationPlan {
  const epoch = { counter: 1, agent: 'h1' };
  const request = {
    operation,
    epoch,
    planHash: hash,
    requestedBy: '',
    goal: 'prepare',
    seenVersion: 0,
    waitMs: 0,
  };
  const { plan } = parseMessage(
    advanceRequest,
    JSON.parse(JSON.stringify({ ...request, plan: sent })),
    'goal',
  );
  if (plan === undefined) throw new Error('the plan is lost');
  const at = '2026-01-01T00:00:00.000Z';
  const line = lineOf([{ type: 'opened', at, version: 1, operation, epoch, requestedBy: '', plan }]);
  const [opened] = parseLines(Buffer.from(line), 'journal').entries;
  if (opened?.type !== 'opened') throw new Error('the journal is empty');
  return opened.plan;
}

test.each([
  ['a restore', samplePlan()],
  ['an undo', sampleUndo()],
])('the plan of %s keeps its hash with unknown fields, and the code does not see them', (_, plan) => {
  const later = withUnknownFields(plan) as OperationPlan;
  const read = throughJournal(later, plan);

  expect(read).toEqual(plan);
  expect(canonicalSha256(read.decided)).toBe(canonicalSha256(later.decided));
  expect(canonicalSha256(read.decided)).not.toBe(canonicalSha256(plan.decided));
  // The coordinator passes its own plan to itself without JSON.
  expect(canonicalSha256(operationPlan.parse(read).decided)).toBe(canonicalSha256(later.decided));
});

test('a restore does not become an undo through a field that was not checked', () => {
  const { decided, ...plan } = samplePlan();
  const hosts = decided.hosts.map((host) => ({ ...host, action: 'vacate' }));
  const read = operationPlan.parse({ ...plan, decided: { ...decided, hosts, undoes: 1, toJSON: 1 } });
  expect(isUndo(read)).toBe(false);
  expect(read.decided).toEqual(decided);
});

test('a plan of a newer version is refused by name in a journal', () => {
  const plan = { ...samplePlan(), version: 2, writtenBy: '0.4.0' };
  const line = lineOf([{ type: 'opened', version: 1, plan }] as unknown as Parameters<typeof lineOf>[0]);
  expect(() => parseLines(Buffer.from(line), 'journal')).toThrow('written by 0.4.0 (format version 2)');
});
