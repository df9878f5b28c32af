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

/** Only watches etcd. It places no hold, but can remove one that an earlier kind has left. */
export class NoneSupervisor extends SupervisorWithHold implements Supervisor {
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
