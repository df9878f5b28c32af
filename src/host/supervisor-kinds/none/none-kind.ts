import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import { processesUsing, requireVisibleProcesses } from '../../procfs/open-files.ts';
import { backupsOnly } from '../../supervisor/backups-only.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import type {
  CommonSupervisorOptions,
  EtcdState,
  Supervisor,
  SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { commonOptions } from '../common-options.ts';
import { joinByHand } from '../join-by-hand.ts';
import type { HostSections, SupervisorKind } from '../supervisor-kind.ts';

type ReadAnswers = Pick<
  SupervisorKind,
  | 'etcdName'
  | 'description'
  | 'startCommand'
  | 'logCommand'
  | 'etcdTarget'
  | 'container'
  | 'nextStart'
  | 'startProgram'
  | 'keepProgram'
  | 'etcdUser'
>;

const unknown = (): Promise<undefined> => Promise.resolve(undefined);

const UNKNOWN_MANAGER: ReadAnswers = {
  etcdName: 'etcd',
  description: 'a process',
  startCommand: '# start etcd as you usually do',
  logCommand: '# read the log of etcd',
  etcdTarget: {},
  container: undefined,
  nextStart: unknown,
  startProgram: unknown,
  keepProgram: undefined,
  etcdUser: unknown,
};

/** Somebody else stops and starts etcd. @param behind - The kind that reads its settings, if there is one. */
export function noneKind(behind: ReadAnswers | undefined, host: HostSections): SupervisorKind {
  const read = behind ?? UNKNOWN_MANAGER;
  // The checks of a static pod are about its hold.
  const { manifest: _, ...etcdTarget } = read.etcdTarget;
  return {
    ...read,
    description: `${read.description} (backups only)`,
    etcdTarget,
    systemctl: 'systemctl',
    controlsEtcd: false,
    startsUnasked: false,
    isChildOfAgent: false,
    stopsControlPlane: false,
    emptyStartPermitDir: undefined,
    kubelet: undefined,
    agentNeeds: { etcdUnit: undefined, directories: [] },
    open: (context) => Promise.resolve(new NoneSupervisor(commonOptions(host), context)),
    reasonNotToOpen: unknown,
    usesConfiguredData: () => Promise.resolve(false),
    launchForJoin: () => Promise.reject(joinByHand('supervisor.kind is none', host.etcd)),
    bootUnit: unknown,
  };
}

/** Only watches etcd. It places no hold, but can remove one that an earlier kind has left. */
class NoneSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'none';
  readonly #directories: readonly string[];

  constructor(options: CommonSupervisorOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.#directories = directoriesOf(options);
  }

  async state(): Promise<EtcdState> {
    const writer = (await processesUsing(this.#directories)).find(({ writing }) => writing);
    if (writer === undefined) return { state: 'stopped' };
    return writer.pid === 0 ? { state: 'running' } : { state: 'running', pid: writer.pid };
  }

  stop(): Promise<void> {
    return Promise.reject(backupsOnly('this host'));
  }

  start(): Promise<void> {
    return Promise.reject(backupsOnly('this host'));
  }

  async check(): Promise<void> {
    await requireVisibleProcesses();
  }

  protected override requireHoldRespected(): Promise<void> {
    return Promise.reject(backupsOnly('this host'));
  }
}
