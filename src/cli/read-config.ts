import type { Config } from '../host/config/config-schema.ts';
import type { ConfigChecks } from '../host/config/load-config.ts';

/** Like `loadConfig`. Imports the schemas on demand, so that other commands start fast. */
export async function readConfig(path: string, checks?: ConfigChecks): Promise<Config> {
  const { loadConfig } = await import('../host/config/load-config.ts');
  return await loadConfig(path, checks);
}
