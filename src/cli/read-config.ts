import type { ConfigChecks } from '../host/config/load/load-config.ts';
import type { Config } from '../host/config/sections/config-schema.ts';

/** Like `loadConfig`. Imports the schemas on demand, so that other commands start fast. */
export async function readConfig(path: string, checks?: ConfigChecks): Promise<Config> {
  const { loadConfig } = await import('../host/config/load/load-config.ts');
  return await loadConfig(path, checks);
}
