import type { SimulatedMachine } from './simulated-machine.ts';

/**
 * The kubelet of a host, and what `static-pod-supervisor.ts` does with its manifests. The kubelet does not know the hold:
 * it runs each pod whose manifest is not parked.
 */
export class SimulatedPods {
  readonly #machine: SimulatedMachine;
  isKubeletUp = true;
  runsControlPlane = true;

  constructor(machine: SimulatedMachine) {
    this.#machine = machine;
  }

  get hasParkedManifests(): boolean {
    const { directories } = this.#machine;
    return directories.has('etcd.parked') || directories.has('control-plane.parked');
  }

  /** The response to `restore.control-plane`. */
  get isControlPlaneStopped(): boolean {
    const { isHeld, directories } = this.#machine;
    return isHeld && directories.has('control-plane.parked') && !this.runsControlPlane;
  }

  runKubelet(): void {
    const machine = this.#machine;
    if (!machine.isOn || !this.isKubeletUp) return;
    this.runsControlPlane = !machine.directories.has('control-plane.parked');
    if (machine.directories.has('etcd.parked')) machine.etcd = undefined;
    else if (machine.etcd === undefined && machine.data !== 'nothing') machine.startEtcd();
  }

  park(pod: 'etcd' | 'control-plane'): void {
    const { directories } = this.#machine;
    if (directories.has(`${pod}.parked`)) return;
    directories.put(`${pod}.parked`, 'mark');
    directories.sync();
  }

  putBack(pod: 'etcd' | 'control-plane'): void {
    const { directories } = this.#machine;
    if (!directories.has(`${pod}.parked`)) return;
    // The agent ends the old process first, also if the kubelet is down.
    if (pod === 'etcd') this.#machine.etcd = undefined;
    directories.remove(`${pod}.parked`);
    directories.sync();
  }

  holdEtcdUnlessRunning(): void {
    if (this.#machine.isHeld && this.#machine.etcd === undefined) this.park('etcd');
  }

  /** Completes a move of the manifests: when the agent starts, and after a failed hold. */
  followHold(): void {
    if (!this.#machine.isHeld) {
      this.putBack('etcd');
      this.putBack('control-plane');
      return;
    }
    this.park('control-plane');
    this.runsControlPlane = false;
    if (this.#machine.directories.has('etcd.parked')) this.#machine.etcd = undefined;
    this.holdEtcdUnlessRunning();
  }
}
