import { once } from 'node:events';
import { formatCount } from '../../../base/text/units.ts';
import { shownName } from '../../../etcd/kubernetes/resources.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { NamespaceFinding } from '../../../recovery/namespace/finding.ts';
import type { LeftOutReason } from '../../../recovery/namespace/leave-out.ts';
import { SECOND_LOOK_MS } from '../../../recovery/namespace/look-again.ts';
import type { NamespaceScope } from '../../../recovery/namespace/namespace-scope.ts';
import type { NamespacePlan } from '../../../recovery/namespace/plan-namespace.ts';
import type { Session } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { printableLines } from '../../terminal/printable.ts';
import { formatFields, indent } from '../../terminal/table.ts';
import { keyFields } from '../choose/key-document.ts';

const LINES_SHOWN = 20;
const FINDINGS_IN_ERROR = 3;

const LEFT_OUT: Readonly<Record<LeftOutReason, string>> = {
  'controlled-pod': 'Pods that have a controller',
  endpoints: 'endpoints that Kubernetes makes',
  event: 'Events',
  'in-deletion': 'objects that were being deleted',
};

interface Review {
  readonly scope: NamespaceScope;
  readonly plan: NamespacePlan;
  readonly findings: readonly NamespaceFinding[];
  readonly otherRevisions: readonly number[];
}

/** What `--namespace` adds to the output of `snapshot restore-keys`. */
export class NamespaceOutput {
  readonly #session: Session;
  /** The first ones. Nothing makes these objects again, so the operator needs their names. */
  readonly #inDeletion: string[] = [];

  constructor(session: Session) {
    this.#session = session;
  }

  async leftOut(key: Buffer, reason: LeftOutReason): Promise<void> {
    if (reason === 'in-deletion' && this.#inDeletion.length < LINES_SHOWN)
      this.#inDeletion.push(keyText(key));
    if (!this.#session.isJson) return;
    const { terminal, stdoutGone } = this.#session.surroundings;
    const line = JSON.stringify({ kind: 'left-out', ...keyFields(key), reason });
    if (!terminal.stdout.write(printableLines([line])))
      await once(terminal.stdout, 'drain', { signal: stdoutGone });
  }

  plan({ scope, plan, findings, otherRevisions }: Review): void {
    const document = {
      kind: 'namespace',
      namespace: scope.namespace,
      etcdPrefix: shownName(scope.prefix),
      leftOut: plan.leftOut,
      transactions: plan.transactions,
      unreadable: plan.objects.filter(({ uid }) => uid === undefined).length,
      otherRevisions,
      findings,
    };
    this.#session.print(document, ({ unreadable }, paint) => {
      const others = otherRevisions.map((revision) => `--revision ${revision}`).join(', ');
      const fields = formatFields([
        ['left out', leftOutLines(plan, this.#inDeletion)],
        [
          'encrypted',
          unreadable === 0 ? undefined : `${formatCount(unreadable)}: written as stored, owners not checked`,
        ],
        ['written in', transactionsText(plan.transactions)],
        ['see also', others === '' ? undefined : `${others}: before another deletion of the namespace`],
      ]);
      return [...(fields.length === 0 ? [] : ['', ...indent(fields)]), ...findingLines(findings, paint)];
    });
  }

  waiting(): void {
    this.#session.note([`Waiting ${SECOND_LOOK_MS / 1000} s to see whether Kubernetes keeps the objects.`]);
  }

  notLooked(): void {
    this.#session.note(['The objects are written. Check with kubectl that they are still there.']);
  }

  secondLook(written: number, findings: readonly NamespaceFinding[]): void {
    const kept = written - findings.filter(({ reason }) => reason === 'vanished').length;
    this.#session.print({ kind: 'second-look', written, kept, findings }, (_, paint) => [
      `after ${SECOND_LOOK_MS / 1000} s: ${formatCount(kept)} of ${formatCount(written)} still there`,
      ...findingLines(findings, paint),
    ]);
  }
}

/** Names the first findings in one line. */
export function findingsText(findings: readonly NamespaceFinding[]): string {
  const more = findings.length - FINDINGS_IN_ERROR;
  const named = findings.slice(0, FINDINGS_IN_ERROR).map(findingText);
  return [...named, ...(more > 0 ? [`and ${formatCount(more)} more`] : [])].join('; ');
}

function findingText({ object, message }: NamespaceFinding): string {
  return `${object}${message.startsWith('its ') ? ':' : ''} ${message}`;
}

function leftOutLines({ leftOut }: NamespacePlan, inDeletion: readonly string[]): string[] {
  const counts = Object.entries(LEFT_OUT).flatMap(([reason, text]) => {
    const count = leftOut[reason as LeftOutReason];
    return count === 0 ? [] : [`${text}: ${formatCount(count)}`];
  });
  return [...counts, ...indent(inDeletion)];
}

function transactionsText(count: number): string | undefined {
  if (count === 0) return undefined;
  return count === 1 ? 'one transaction' : `${formatCount(count)} transactions, owners first`;
}

function findingLines(findings: readonly NamespaceFinding[], paint: Paint): string[] {
  if (findings.length === 0) return [];
  const more = findings.length - LINES_SHOWN;
  const lines = findings
    .slice(0, LINES_SHOWN)
    .map((found) => paint(found.severity === 'warning' ? 'yellow' : 'red', `! ${findingText(found)}`));
  return [
    '',
    ...indent([...lines, ...(more > 0 ? [`… and ${formatCount(more)} more (-o json lists them)`] : [])]),
  ];
}
