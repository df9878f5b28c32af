import { expect, test } from 'vitest';
import { PeerCallAudit } from '../../../src/agent/parts/peer-call-audit.ts';
import { PeerMethods } from '../../../src/agent/parts/peer-methods.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { auditEvent, type AuditEvent } from '../../../src/formats/host/audit-record.ts';

const NEVER = new AbortController().signal;

function record() {
  const events: AuditEvent[] = [];
  const time = { ms: 0 };
  const append = (event: AuditEvent): Promise<void> => {
    events.push(auditEvent.parse(event));
    return Promise.resolve();
  };
  return { events, time, audit: new PeerCallAudit({ append }, { ...systemClock, now: () => time.ms }) };
}

test('a call that copies data is recorded with the name of the peer, and a question is not', async () => {
  const { events, audit } = record();
  const methods = new PeerMethods('h1', audit);
  methods.serve({ 'member.copy': () => Promise.resolve({}), 'host.clock': () => Promise.resolve({}) });
  await methods.answer('h2', 'host.clock', {}, NEVER);
  expect(events).toEqual([]);
  await methods.answer('h2', 'member.copy', {}, NEVER);
  expect(events).toEqual([{ event: 'peer-call', peer: 'h2', call: 'member.copy' }]);
  // The agent calls its own methods in the same way.
  await methods.answer('h1', 'member.copy', {}, NEVER);
  expect(events).toHaveLength(1);
});

test('equal calls within a minute get one line, and the next line has their number', async () => {
  const { events, time, audit } = record();
  const snapshot = '20261218T174452Z-h1-r3-3140e8';
  for (let call = 0; call < 1000; call += 1) await audit.recordDownload('h2', snapshot);
  await audit.recordDownload('h3', snapshot);
  time.ms += 60_000;
  await audit.recordDownload('h2', snapshot);
  const line = { event: 'peer-call', peer: 'h2', call: 'snapshot.download', snapshot };
  expect(events).toEqual([line, { ...line, peer: 'h3' }, { ...line, repeats: 999 }]);
});
