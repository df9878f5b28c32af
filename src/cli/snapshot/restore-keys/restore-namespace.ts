import { AgentError } from '../../../base/errors/agent-error.ts';
import { readCatalog, type NamedFile } from '../../../etcd/kubernetes/catalog.ts';
import type { Deletion } from '../../../etcd/mvcc/changes/find-deletions.ts';
import type { KeyClient } from '../../../recovery/keys/compare-keys.ts';
import type { Planning, RestoreKeysPlan } from '../../../recovery/keys/plan-restore-keys.ts';
import { findTerminationToUndo } from '../../../recovery/namespace/before-termination.ts';
import { checkNamespace } from '../../../recovery/namespace/check-namespace.ts';
import { findTerminations, type NamespaceHistory } from '../../../recovery/namespace/find-terminations.ts';
import type { NamespaceFinding } from '../../../recovery/namespace/finding.ts';
import { LiveObjects } from '../../../recovery/namespace/live-objects.ts';
import { lookAgain, SECOND_LOOK_MS } from '../../../recovery/namespace/look-again.ts';
import type { NamespaceScope } from '../../../recovery/namespace/namespace-scope.ts';
import {
  findNamespace,
  planNamespace,
  type NamespacePlan,
} from '../../../recovery/namespace/plan-namespace.ts';
import type { Session } from '../../session.ts';
import { findingsText, NamespaceOutput } from './namespace-output.ts';
import type { RestoreKeysSnapshot } from './snapshot.ts';

export interface NamespaceInput {
  readonly name: string;
  readonly etcdPrefix: string | undefined;
  readonly allowUnchecked: boolean;
}

interface Task {
  readonly session: Session;
  readonly etcd: KeyClient;
  readonly input: NamespaceInput;
}

interface Found {
  readonly scope: NamespaceScope;
  readonly history: NamespaceHistory;
}

/** A plan, with the steps that `--namespace` adds around its writes. */
export interface GuardedPlan extends RestoreKeysPlan {
  /** Prints what stands in the way. @throws {AgentError} `NAMESPACE_REFUSED`. */
  readonly review: (signal: AbortSignal) => Promise<void>;
  /** Checks again, because the operator can take long to confirm. @throws {AgentError} `NAMESPACE_REFUSED`. */
  readonly beforeWrite: (signal: AbortSignal) => Promise<void>;
  /** Waits, and looks again. An abort ends it without an error. @throws {AgentError} `OBJECTS_VANISHED`. */
  readonly afterWrite: (revision: number, signal: AbortSignal) => Promise<void>;
}

/** The part of `snapshot restore-keys` that knows Kubernetes. */
export class NamespaceRestore {
  readonly #task: Task;
  #found: Found | undefined;

  constructor(task: Task) {
    this.#task = task;
  }

  /** @throws {AgentError} The errors of `readCatalog` and `findTerminationToUndo`. */
  async findDeletion(
    snapshot: NamedFile,
    scratchDirectory: string,
    signal: AbortSignal,
  ): Promise<Deletion | undefined> {
    const search = { ...(await this.#find(snapshot, signal)), etcd: this.#task.etcd, scratchDirectory };
    return await findTerminationToUndo(snapshot.file, search, signal);
  }

  /** @throws {AgentError} `NAMESPACE_UNKNOWN`; the errors of `readCatalog` and `planNamespace`. */
  async plan(snapshot: RestoreKeysSnapshot, planning: Planning, signal: AbortSignal): Promise<GuardedPlan> {
    const { scope, history } = await this.#find(snapshot, signal);
    const namespace = await findNamespace(scope, snapshot.source, signal);
    const otherRevisions = history.terminations
      .filter(({ obstacle }) => obstacle === undefined)
      .map(({ deletion }) => deletion.firstRevision - 1)
      .filter((revision) => revision !== snapshot.revision);
    if (namespace.state === 'absent' || namespace.state === 'terminating') {
      const advice = adviceFor(history);
      throw new AgentError(
        'NAMESPACE_UNKNOWN',
        `namespace ${scope.namespace} is ${namespace.state === 'absent' ? 'absent' : 'Terminating'} at revision ${snapshot.revision} of ${snapshot.name}. ${advice}`,
      );
    }
    const output = new NamespaceOutput(this.#task.session);
    const onLeftOut = output.leftOut.bind(output);
    const plan = await planNamespace({ ...scope, ...namespace }, { ...planning, onLeftOut }, signal);
    return guarded(plan, { ...this.#task, scope, output, otherRevisions });
  }

  async #find(snapshot: NamedFile, signal: AbortSignal): Promise<Found> {
    if (this.#found !== undefined) return this.#found;
    const { name: namespace, etcdPrefix } = this.#task.input;
    const scope = { ...(await readCatalog([snapshot], { namespace, etcdPrefix }, signal)), namespace };
    return (this.#found = { scope, history: await findTerminations(snapshot.file, scope, signal) });
  }
}

function adviceFor({ terminations }: NamespaceHistory): string {
  const last = terminations.at(-1);
  const isInSnapshot = last !== undefined && last.obstacle === undefined;
  return isInSnapshot ? 'Use --before-deletion' : 'Use a snapshot from before its deletion';
}

interface Guarding extends Task {
  readonly scope: NamespaceScope;
  readonly output: NamespaceOutput;
  /** The revisions before other deletions of the namespace. */
  readonly otherRevisions: readonly number[];
}

function guarded(plan: NamespacePlan, guarding: Guarding): GuardedPlan {
  const { session, etcd, input, scope, output, otherRevisions } = guarding;
  const live = (signal: AbortSignal): LiveObjects => new LiveObjects(etcd, scope.prefix, signal);
  const check = (signal: AbortSignal): Promise<NamespaceFinding[]> =>
    collect(checkNamespace(plan.objects, live(signal), scope));
  return {
    ...plan,
    review: async (signal) => {
      const findings = await check(signal);
      output.plan({ scope, plan, findings, otherRevisions });
      requireNoRefusal(findings, input);
    },
    beforeWrite: async (signal) => {
      requireNoRefusal(await check(signal), input);
    },
    afterWrite: async (revision, signal) => {
      output.waiting();
      let findings: NamespaceFinding[];
      try {
        await session.surroundings.clock.sleep(SECOND_LOOK_MS, signal);
        findings = await collect(lookAgain(plan.objects, live(signal), revision));
      } catch (error) {
        output.notLooked();
        if (signal.aborted) return;
        throw error;
      }
      output.secondLook(plan.objects.length, findings);
      if (findings.length > 0) throw new AgentError('OBJECTS_VANISHED', findingsText(findings));
    },
  };
}

const GRAVEST_FIRST = ['refusal', 'unchecked', 'warning'];

async function collect(findings: AsyncIterable<NamespaceFinding>): Promise<NamespaceFinding[]> {
  const all: NamespaceFinding[] = [];
  for await (const found of findings) all.push(found);
  return all.sort((a, b) => GRAVEST_FIRST.indexOf(a.severity) - GRAVEST_FIRST.indexOf(b.severity));
}

const WAYS_OUT: Partial<Record<NamespaceFinding['reason'], string>> = {
  terminating: 'Wait until the namespace is gone. `kubectl describe namespace` shows what it waits for',
  taken:
    'Delete the other Service. Or create the namespace and your Service anew with kubectl, and add --missing',
  'claim-replaced': 'Use --missing to keep the newer claim, or delete it with kubectl',
  created: 'Add --missing to keep what was created',
  'other-key':
    'Without the key, the API server can list no object of this kind. Put it into the encryption configuration, then add --allow-unchecked',
  unreadable: 'Check this with kubectl, then add --allow-unchecked',
};

function requireNoRefusal(findings: readonly NamespaceFinding[], { allowUnchecked }: NamespaceInput): void {
  const refusals = findings.filter(
    ({ severity }) => severity === 'refusal' || (severity === 'unchecked' && !allowUnchecked),
  );
  if (refusals.length === 0) return;
  const reasons = [...new Set(refusals.map(({ reason }) => reason))];
  const ways = reasons.flatMap((reason) => WAYS_OUT[reason] ?? []);
  throw new AgentError('NAMESPACE_REFUSED', [findingsText(refusals), ...ways].join('. '), {
    details: { reasons },
  });
}
