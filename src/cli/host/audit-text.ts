import { formatTime } from '../../base/text/moment-text.ts';
import { shownHash } from '../../base/text/shown-hash.ts';
import { formatBytes, formatCount } from '../../base/text/units.ts';
import { parseAuditEvent, type AuditEvent, type AuditRecord } from '../../formats/host/audit-record.ts';
import type { TakeoverOrder } from '../../formats/recovery/journal.ts';
import { lineWithText } from '../terminal/table.ts';

const EVENT_WIDTH = 'operation-decided'.length;

/** `7  2026-11-23 15:00:41 UTC  operation-ended    20261123T150000Z-a1b2c3 finished` */
export function auditLineText(record: AuditRecord): string {
  return partsOf(record).join('  ');
}

/** Like `auditLineText`, for a terminal: a long text follows on its own lines. */
export function auditLinesText(record: AuditRecord): string[] {
  return lineWithText(...partsOf(record));
}

function partsOf({ seq, at, event }: AuditRecord): [line: string, text: string] {
  const known = parseAuditEvent(event);
  const text = known === undefined ? unknownEventText(event) : eventText(known);
  return [`${seq}  ${formatTime(at)}  ${event.event.padEnd(EVENT_WIDTH)}`, oneLine(text)];
}

/** Describes an event from another release. */
function unknownEventText({ event: _, ...rest }: AuditRecord['event']): string {
  return JSON.stringify(rest);
}

type EventTexts = {
  readonly [E in AuditEvent['event']]: (event: Extract<AuditEvent, { event: E }>) => string;
};

const EVENT_TEXTS: EventTexts = {
  'operation-opened': openedText,
  'operation-decided': ({ operation, decision, epoch }) =>
    `${operation} ${decision}, coordinator ${epoch.agent} (epoch ${epoch.counter})`,
  'operation-taken-over': ({ operation, epoch, requestedBy = 'the agent', order }) =>
    `${operation} by ${epoch.agent} (epoch ${epoch.counter}), requested by ${requestedBy}${orderText(order)}`,
  'operation-requested': ({ operation, kind, without, requestedBy }) =>
    `${operation} ${kind}${withoutText(without)}, by ${requestedBy}`,
  'operation-ended': ({ operation, outcome, failure }) =>
    `${operation} ${outcome}${because(failure === undefined ? undefined : `${failure.code}: ${failure.message}`)}`,
  'host-released': ({ stage, operation, requestedBy, reason }) =>
    `${stage}: from ${operation}, by ${requestedBy}${because(reason)}`,
  'hook-ended': ({ operation, hook, after = 'stopping', outcome, reason }) =>
    `${operation} restore.${hook} (${after}) ${outcome}${because(reason)}`,
  'snapshot-deleted': ({ snapshot, sizeBytes, requestedBy, force, offsite }) =>
    `${offsiteText(offsite)}${snapshot}, ${formatBytes(sizeBytes)}, by ${requestedBy ?? 'unknown user'}${force ? ', with --force' : ''}`,
  'snapshot-pin': ({ snapshot, requestedBy, reason, offsite }) =>
    `${offsiteText(offsite)}${snapshot} ${reason === undefined ? 'unpinned' : 'pinned'}, by ${requestedBy}${because(reason)}`,
  'store-taken-over': ({ location, requestedBy }) => `${location}, by ${requestedBy}`,
  'history-accepted': ({ history, replaced, requestedBy }) =>
    `${history} in place of ${replaced.join(', ')}, by ${requestedBy}`,
  'restore-keys': restoreKeysText,
  'set-aside-removal': ({ stage, items, requestedBy, reason }) =>
    `${stage}: ${items.map(({ path }) => path).join(', ')}, by ${requestedBy}${because(reason)}`,
  member: memberText,
  'agent-key': ({ action, agent = 'any new host', certificateSha256, by, replacesKey, reason }) =>
    `${action}: ${agent}${certificateSha256 === undefined ? '' : `, key ${certificateSha256.slice(0, 16)}…`}${replacesKey === true ? ', may replace its key' : ''}${by === undefined ? '' : `, by ${by}`}${because(reason)}`,
  'peer-call': ({ peer, call, snapshot, repeats = 0 }) =>
    `${call}${snapshot === undefined ? '' : ` ${snapshot}`}, by agent ${peer}${repeats === 0 ? '' : ` (${formatCount(repeats)} more since the last line)`}`,
  'torn-line': ({ sizeBytes }) =>
    `a crash left ${formatCount(sizeBytes)} bytes of an incomplete line before this one`,
};

function eventText(event: AuditEvent): string {
  // The entry for an event name accepts exactly the events with that name.
  return (EVENT_TEXTS[event.event] as (event: AuditEvent) => string)(event);
}

function openedText(event: Extract<AuditEvent, { event: 'operation-opened' }>): string {
  const { operation, requestedBy, coordinator, snapshot, undoes, planHash, accepting = [], without } = event;
  const source = undoes === undefined ? `from ${snapshot?.id ?? 'an unknown snapshot'}` : `undoes ${undoes}`;
  const flags = accepting.length === 0 ? '' : ` ${accepting.join(' ')}`;
  return `${operation} ${source}, by ${requestedBy} on ${coordinator}, plan ${shownHash(planHash)}${flags}${withoutText(without)}${because(event.reason)}`;
}

const MEMBER_RELATION = {
  join: 'in',
  fence: 'superseded by',
  unfence: 'no longer superseded by',
  'new-cluster': 'in',
} as const;

function memberText(event: Extract<AuditEvent, { event: 'member' }>): string {
  const { action, stage, memberId, clusterId, operation, since, requestedBy = 'the agent', reason } = event;
  const parts = [
    ...(memberId === undefined ? [] : [`member ${memberId}`]),
    ...(clusterId === undefined ? [] : [`cluster ${clusterId}`]),
    ...(operation === undefined ? [] : [`${MEMBER_RELATION[action]} ${operation}`]),
    ...(since === undefined ? [] : [`stopped since ${formatTime(since)}`]),
    `by ${requestedBy}`,
  ];
  return `${action} ${stage}: ${parts.join(', ')}${because(reason)}`;
}

function restoreKeysText(event: Extract<AuditEvent, { event: 'restore-keys' }>): string {
  const { stage, keys, overwrites, written, skipped = 0, uncertain = 0 } = event;
  const { snapshot, clusterId, requestedBy, accepting = [], reason } = event;
  const parts = [
    `${keys === 1 ? '1 key' : `${formatCount(keys)} keys`} from ${snapshot} into cluster ${clusterId}`,
    ...(overwrites === 0 ? [] : [`${formatCount(overwrites)} of them with another value in the cluster`]),
    ...(written === undefined ? [] : [`${formatCount(written)} written, ${formatCount(skipped)} skipped`]),
    ...(uncertain === 0 ? [] : [`${formatCount(uncertain)} unknown: etcd did not answer`]),
    [`by ${requestedBy}`, ...accepting].join(' '),
  ];
  return `${stage}: ${parts.join(', ')}${because(reason)}`;
}

function withoutText(without: readonly string[] | undefined): string {
  return without === undefined || without.length === 0 ? '' : ` --without ${without.join(' ')}`;
}

function orderText(order: TakeoverOrder | undefined): string {
  if (order === undefined) return '';
  const { outcome, without, reason } = order;
  return ` --force-outcome ${outcome}${withoutText(without)}${because(reason)}`;
}

function because(reason: string | undefined): string {
  return reason === undefined ? '' : `: ${reason}`;
}

function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, ' | ');
}

function offsiteText(offsite: true | undefined): string {
  return offsite === undefined ? '' : 'off-site copy: ';
}
