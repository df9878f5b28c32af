import type { FoundState } from '../../../src/formats/recovery/plan.ts';
import type { Grade } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { Breach } from '../accidents.ts';
import { SimulatedDirectories } from './simulated-directories.ts';
import { SimulatedPods } from './simulated-pods.ts';
import type { SimulatedSnapshots } from './simulated-snapshots.ts';

export type DataSet = 'old' | 'new';

interface RunningEtcd {
  readonly data: DataSet;
  /** Whether etcd is shutting down. */
  stopping: boolean;
}

export interface MachineOptions {
  readonly host: string;
  readonly found: FoundState;
  /** Whether the WAL has a separate directory. If so, a swap moves two directories. */
  readonly separateWal: boolean;
  readonly snapshots: SimulatedSnapshots;
  /** Whether a kubelet runs etcd and a control plane as static pods. */
  readonly hasPods: boolean;
}

/** The parts of a host that a restore changes: the data, the running etcd, and the hold. */
export class SimulatedMachine {
  readonly options: MachineOptions;
  readonly directories: SimulatedDirectories;
  readonly pods: SimulatedPods | undefined;
  etcd: RunningEtcd | undefined;
  isOn = true;
  /** Makes the next starts of etcd fail. */
  startFails = false;
  /** The snapshot from which the staged or new data was restored. */
  built: { readonly sha256: string; readonly grade: Grade } | undefined;
  /** Whether this member has client writes to the new cluster. */
  hasWrites = false;

  constructor(options: MachineOptions) {
    this.options = options;
    this.directories = new SimulatedDirectories(options.host);
    this.pods = options.hasPods ? new SimulatedPods(this) : undefined;
    if (options.found !== 'absent') {
      this.directories.put('member', 'old');
      if (options.separateWal) this.directories.put('wal', 'old');
    }
    this.directories.sync();
    if (options.found === 'running') this.etcd = { data: 'old', stopping: false };
  }

  get snapshots(): SimulatedSnapshots {
    return this.options.snapshots;
  }

  get isHeld(): boolean {
    return this.directories.has('hold');
  }

  /** The data on which etcd would start. */
  get data(): DataSet | 'nothing' | 'half' {
    const member = this.directories.get('member');
    const wal = this.options.separateWal ? this.directories.get('wal') : member;
    if (member === undefined && wal === undefined) return 'nothing';
    if (member !== wal) return 'half';
    return member === 'old' ? 'old' : 'new';
  }

  /** Like `Supervisor.state`. With static pods, an etcd that this finds stopped under the hold stays stopped. */
  seesEtcd(): boolean {
    this.pods?.holdEtcdUnlessRunning();
    return this.etcd !== undefined;
  }

  /** Starts etcd. Called by the agent and the service manager. */
  startEtcd(): void {
    const { data } = this;
    if (data === 'nothing' || data === 'half')
      throw new Breach(`I10: etcd is started on ${this.options.host} with ${data} in its data directory`);
    this.etcd = { data, stopping: false };
  }

  /** The service manager starts etcd at boot and after a crash, but not while the hold exists. */
  superviseEtcd(): void {
    if (this.pods !== undefined) {
      this.pods.runKubelet();
      return;
    }
    const { found } = this.options;
    const isEnabled = found === 'running' || found === 'restarting' || this.data === 'new';
    if (!this.isOn || this.etcd !== undefined || this.directories.has('hold') || !isEnabled) return;
    if (this.data !== 'nothing') this.startEtcd();
  }

  powerCut(part: number): void {
    this.directories.powerCut(part);
    this.etcd = undefined;
    this.isOn = false;
    if (this.pods !== undefined) this.pods.runsControlPlane = false;
  }

  /** @param without - Whether to boot without etcd. */
  boot(without: boolean): void {
    this.isOn = true;
    if (this.pods !== undefined) this.pods.isKubeletUp = !without;
    if (!without) this.superviseEtcd();
  }

  /** Replaces the host with an empty one. */
  reimage(): void {
    this.directories.erase();
    this.snapshots.erase();
    this.built = undefined;
    this.etcd = undefined;
    this.hasWrites = false;
  }
}
