import type { Backup } from '../../backup/take/take-snapshot.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { memberPathsOf, walDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import { listsAmongOthers, strayText } from '../../health/assessment/members/find-strays.ts';
import {
  isFoundedAgain,
  isFoundedAlone,
  keepFoundedCluster,
  type ConfiguredMember,
} from '../../health/member-data/founded-alone.ts';

type OwnEtcd = DataDirectories & ConfiguredMember;

/** Knows whether this host is a stray: see `find-strays.ts`. */
export class OwnStray {
  readonly #etcd: OwnEtcd;
  readonly #history: { readonly record: LineageRecord };
  #isKnownToPeers = false;

  constructor(etcd: OwnEtcd, history: { readonly record: LineageRecord }) {
    this.#etcd = etcd;
    this.#history = history;
  }

  async isFoundedAlone(signal: AbortSignal): Promise<boolean> {
    const found = await isFoundedAlone(memberPathsOf(this.#etcd), this.#etcd, signal);
    if (!found) this.#isKnownToPeers = false;
    return found;
  }

  /** Asks no peer. */
  async isStray(signal: AbortSignal): Promise<boolean> {
    const { memberName, peerUrls } = this.#etcd;
    const { members = [] } = this.#history.record;
    const wasMember = listsAmongOthers(members, { memberName, peerUrls: [...peerUrls] });
    const hadOtherData =
      wasMember ||
      this.#isKnownToPeers ||
      (await isFoundedAgain(walDirOf(this.#etcd), this.#history.record, signal));
    return hadOtherData && (await this.isFoundedAlone(signal));
  }

  /** Only the peers know the former cluster of a host that also lost the state of its agent. */
  confirm(): void {
    this.#isKnownToPeers = true;
  }

  /** The operator founded this cluster on purpose. */
  async keep(): Promise<void> {
    await keepFoundedCluster(memberPathsOf(this.#etcd));
  }
}

/** A snapshot of a stray can have the ID of the real cluster and, after a while, a higher revision. It would be `latest`. */
export function withoutStraySnapshots(backup: Backup, stray: Pick<OwnStray, 'isStray'>): Backup {
  const refusing =
    <Options, Rest extends unknown[], Result>(
      take: (options: Options, signal: AbortSignal, ...rest: Rest) => Promise<Result>,
    ) =>
    async (options: Options, signal: AbortSignal, ...rest: Rest): Promise<Result> => {
      if (!(await stray.isStray(signal))) return await take(options, signal, ...rest);
      throw new AgentError(
        'DATA_DIR_MISSING',
        `${strayText('this host')}. The agent takes no snapshot of it`,
      );
    };
  return {
    get isRunning() {
      return backup.isRunning;
    },
    save: refusing(backup.save.bind(backup)),
    copy: refusing(backup.copy.bind(backup)),
    finish: backup.finish.bind(backup),
  };
}
