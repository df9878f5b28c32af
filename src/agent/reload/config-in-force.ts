import { isDeepStrictEqual } from 'node:util';
import { validateCron } from '../../backup/schedule/validate-cron.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { createLogger } from '../../base/log/logger.ts';
import type { Clock } from '../../base/time/clock.ts';
import { loadConfig, type ConfigChecks } from '../../host/config/load/load-config.ts';
import { isMixture } from '../../host/config/load/recipient-checks.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';

/** A configuration as the agent read it, with the log that it configures. */
export interface ReadConfig {
  readonly config: Config;
  readonly log: ReturnType<typeof createLogger>;
}

interface ConfigFile {
  readonly configFile: string;
  readonly clock: Clock;
  /** See `createLogger`. */
  readonly hasPriorities: boolean;
}

/** Has neither field if the settings of the file are in force. */
interface ReadAgain {
  /** New settings. The agent must open its parts again to apply them. */
  readonly found?: ConfigInForce;
  /** Why the old settings stay. */
  readonly problem?: string;
}

const RESTART = 'systemctl restart lifeboat.service';

/** The settings that the running agent uses. */
export class ConfigInForce implements ReadConfig {
  readonly #file: ConfigFile;
  #current: ReadConfig;
  #readAtMs: number;

  private constructor(file: ConfigFile, current: ReadConfig, readAtMs: number) {
    this.#file = file;
    this.#current = current;
    this.#readAtMs = readAtMs;
  }

  /** @throws {AgentError} The errors of `loadConfig`. */
  static async read(file: ConfigFile): Promise<ConfigInForce> {
    const nowMs = file.clock.now();
    return new ConfigInForce(file, await readConfig(file, { toleratesMixture: true }), nowMs);
  }

  get config(): Config {
    return this.#current.config;
  }

  get log(): ReadConfig['log'] {
    return this.#current.log;
  }

  /** When the agent last read a file that contains exactly the settings in force. */
  get readAtMs(): number {
    return this.#readAtMs;
  }

  /**
   * Reads the file again. Applies a new log level itself. Keeps the old settings if the new ones
   * are invalid or need a restart, and logs why. Never rejects.
   */
  async readAgain(): Promise<ReadAgain> {
    const { config, log } = this.#current;
    const { configFile, clock } = this.#file;
    const nowMs = clock.now();
    try {
      const toleratesMixture = isMixture(config.snapshots.offsite?.encryptTo ?? []);
      const found = await readConfig(this.#file, { toleratesMixture });
      const { logLevel } = found.config.agent;
      const changed = changedSections(config, found.config);
      const needRestart = settingsForRestart(config, found.config);
      if (needRestart.length > 0) {
        log.error(
          { configFile, needRestart, next: RESTART },
          'read the configuration again, but these changes need a restart; the old settings stay',
        );
        return { problem: `a change of ${needRestart.join(', ')} needs a restart of the agent` };
      }
      if (changed.length > 0) {
        log.info({ configFile, changed }, 'read the configuration again; applying the changed sections');
        return { found: new ConfigInForce(this.#file, found, nowMs) };
      }
      log.setLevel(logLevel);
      this.#current = { config: found.config, log };
      this.#readAtMs = nowMs;
      log.info({ configFile, logLevel }, 'read the configuration again');
      return {};
    } catch (error) {
      log.error({ err: error, configFile }, 'cannot read the configuration again; the old settings stay');
      return { problem: messageOf(error) };
    }
  }
}

async function readConfig(
  { configFile, hasPriorities }: ConfigFile,
  checks: ConfigChecks,
): Promise<ReadConfig> {
  const warnings: string[] = [];
  const config = await loadConfig(configFile, {
    ...checks,
    scheduleProblem: validateCron,
    onWarning: (warning) => {
      warnings.push(warning);
    },
  });
  const { logLevel: level, name } = config.agent;
  const log = createLogger({ level, name, hasPriorities });
  for (const warning of warnings) log.warn({ configFile }, warning);
  return { config, log };
}

/** The changed sections, without `agent.logLevel`. */
function changedSections(before: Config, now: Config): string[] {
  const withoutLevel = ({ agent: { logLevel: _, ...agent }, ...config }: Config): object => ({
    ...config,
    agent,
  });
  const [old, found] = [before, now].map((config) => Object.entries(withoutLevel(config)));
  const values = new Map(old);
  return (found ?? []).flatMap(([name, value]) => (isDeepStrictEqual(value, values.get(name)) ? [] : [name]));
}

/**
 * Settings that connect the agent with what it left on the host: its journals, and an etcd that is its child. A reload
 * leaves etcd running, and the agent could not find it again.
 */
function settingsForRestart(before: Config, now: Config): string[] {
  const values = ({ agent, etcd, supervisor }: Config): Readonly<Record<string, string | undefined>> => ({
    'agent.stateDir': agent.stateDir,
    ...(configuredKind(before).isChildOfAgent
      ? { 'supervisor.kind': supervisor.kind, 'etcd.dataDir': etcd.dataDir, 'etcd.walDir': etcd.walDir }
      : {}),
  });
  const found = values(now);
  return Object.entries(values(before)).flatMap(([name, value]) => (value === found[name] ? [] : [name]));
}
