import { participantPhase } from '../../formats/recovery/journal.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { formatAmount } from '../terminal/progress-line.ts';

/** A member that starts refuses requests for a few seconds, and that is no problem. */
const LASTING_MS = 5000;

type HostView = OperationView['hosts'][number];

/** Something that an operation waits for. */
interface LastingState {
  /** The same for as long as the operation waits for the same thing, even if the text changes. */
  readonly key: string;
  readonly text: string;
  readonly unreachableAgent?: string;
}

/** The steps that can take long, in the words of the docs. */
const STEP_TEXTS = new Map(
  Object.entries({
    'fetch-snapshot': 'receiving the snapshot',
    'verify-snapshot': 'verifying the snapshot',
    'verify-set-aside': 'verifying the old data',
    'test-restore': 'running the test restore',
    stage: 'building the new data',
    'pre-stop': 'running restore.preStop',
    hold: 'blocking starts of etcd',
    'await-control-planes': 'waiting until each control plane has stopped',
    stop: 'stopping etcd',
    start: 'starting etcd',
    'await-api-server': 'waiting for the Kubernetes API server',
  }),
);

/** Finds what an operation has waited for so long that the operator should know. */
export class LastingStates {
  #sinceMs = new Map<string, number>();

  /** Call this with each view, and again while it does not change. */
  update(view: OperationView, nowMs: number): LastingState[] {
    const all = [...view.hosts.flatMap((host) => statesOfHost(host, view)), ...view.gate.map(stateOfGate)];
    this.#sinceMs = new Map(all.map(({ key }) => [key, Math.min(this.#sinceMs.get(key) ?? nowMs, nowMs)]));
    return all.filter(({ key }) => nowMs - (this.#sinceMs.get(key) ?? nowMs) >= LASTING_MS);
  }
}

function statesOfHost(host: HostView, view: OperationView): LastingState[] {
  const { agent, reachable, step, bytes, totalBytes } = host;
  if (!reachable)
    return [
      { key: `unreachable ${agent}`, text: `${agent}: the agent is unreachable`, unreachableAgent: agent },
    ];
  // An agent that hangs counts as reachable until a request to it has timed out.
  if (step === undefined)
    return isBehind(host, view)
      ? [{ key: `behind ${agent} ${view.phase}`, text: `waiting for ${agent}` }]
      : [];
  const doing = STEP_TEXTS.get(step) ?? (step.startsWith('waiting') ? step : `at the step ${step}`);
  const amount = bytes === undefined ? '' : `, ${formatAmount(bytes, totalBytes)}`;
  return [{ key: `step ${agent} ${step}`, text: `${agent}: still ${doing}${amount}` }];
}

/** Only the coordinator knows the phases of the other hosts. */
function isBehind(host: HostView, { role, hosts, without = [] }: OperationView): boolean {
  const rankOf = ({ phase }: HostView): number => (phase ? participantPhase.options.indexOf(phase) : -1);
  if (role !== 'coordinator' || without.includes(host.agent)) return false;
  return hosts.some((other) => rankOf(other) > rankOf(host));
}

/** A finding about one member begins with the name of its host. */
function stateOfGate(finding: string): LastingState {
  return { key: `gate ${/^\S+(?=: )/.exec(finding)?.[0] ?? finding}`, text: finding };
}
