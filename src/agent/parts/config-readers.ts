import { validateCron } from '../../backup/schedule/validate-cron.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import type { DoctorContext } from '../../health/doctor/context.ts';
import { loadConfig } from '../../host/config/load/load-config.ts';
import { parseEtcdConfigFile } from '../../host/config/of-etcd/etcd-config-file.ts';

/** The functions that parse configuration files, for the doctor, which must not import the loader. */
export function configReaders(configFile: string): Pick<DoctorContext, 'configProblem' | 'parseYaml'> {
  return {
    configProblem: async () => {
      try {
        await loadConfig(configFile, { scheduleProblem: validateCron });
        return undefined;
      } catch (error) {
        return messageOf(error);
      }
    },
    parseYaml: parseEtcdConfigFile,
  };
}
