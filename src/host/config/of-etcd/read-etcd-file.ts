import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import type { ConfigSections } from '../sections/config-schema.ts';
import { etcdCommandIn } from '../sections/supervisor.ts';
import { readEtcdCommand } from './etcd-command.ts';
import { parseEtcdConfigFile } from './etcd-config-file.ts';

/**
 * Reads the `--config-file` in `supervisor.command`. Returns `undefined` if there is no such flag
 * or if the file is not readable: the user who runs `lifeboat` may lack the permission, and etcd
 * reports an unreadable file itself.
 */
export async function readEtcdFile(supervisor: ConfigSections['supervisor'] | undefined): Promise<unknown> {
  const command = supervisor === undefined ? undefined : etcdCommandIn(supervisor);
  if (command === undefined) return undefined;
  const { configFile } = readEtcdCommand(command);
  if (configFile?.startsWith('/') !== true) return undefined;
  try {
    return parseEtcdConfigFile(await readInputText(configFile, MAX_SETTINGS_BYTES), configFile) ?? {};
  } catch {
    return undefined;
  }
}
