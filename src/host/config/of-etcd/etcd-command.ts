import { basename } from 'node:path/posix';
import { withoutFinalSlashes } from '../../../base/text/final-slashes.ts';

/** The etcd flags that must match the section `etcd`, each with its key there. */
export const IDENTITY_FLAGS = [
  ['name', 'memberName'],
  ['data-dir', 'dataDir'],
  ['wal-dir', 'walDir'],
  ['initial-advertise-peer-urls', 'peerUrls'],
] as const;

/** The settings that a command line passes to etcd. */
interface EtcdCommand {
  /** If set, etcd ignores all flags and variables (etcd: server/etcdmain/config.go). */
  readonly configFile: string | undefined;
  /** Values by flag name, from the flags or from `env NAME=…`. Flags take precedence. */
  readonly values: ReadonlyMap<string, string>;
}

/**
 * Parses `etcd --flags`, `etcd --config-file FILE` and `env ETCD_NAME=… etcd`. Settings from a
 * script or from the agent's environment are not included.
 */
export function readEtcdCommand(command: readonly string[]): EtcdCommand {
  const { variables, words } = splitEnv(command);
  const valueOf = (flag: string): string | undefined =>
    flagValue(words, flag) ?? variables.get(`ETCD_${flag.toUpperCase().replaceAll('-', '_')}`);
  const values = new Map<string, string>();
  for (const [flag] of IDENTITY_FLAGS) {
    const value = valueOf(flag);
    if (value !== undefined) values.set(flag, value);
  }
  return { configFile: valueOf('config-file'), values };
}

/** Splits a setting of etcd that lists URLs. Returns them in the form that the configuration has. */
export function urlsOf(list: string): string[] {
  return list
    .split(',')
    .map((url) => withoutFinalSlashes(url.trim()))
    .filter((url) => url !== '');
}

/** Splits `env NAME=… COMMAND` into the variables and the command. */
export function splitEnv(command: readonly string[]): {
  variables: ReadonlyMap<string, string>;
  words: readonly string[];
} {
  const variables = new Map<string, string>();
  if (basename(command[0] ?? '') !== 'env') return { variables, words: command };
  for (const [index, word] of command.entries()) {
    if (index === 0 || word.startsWith('-')) continue;
    const [, name, value] = /^([A-Za-z_][A-Za-z0-9_]*)=(.*)$/s.exec(word) ?? [];
    if (name === undefined || value === undefined) return { variables, words: command.slice(index) };
    variables.set(name, value);
  }
  return { variables, words: [] };
}

/**
 * Returns the value of an etcd flag on a command line, or `undefined`. Go's flag package accepts
 * `-name` and `--name`, with the value after `=` or as the next argument. The last occurrence of a
 * flag wins.
 */
function flagValue(command: readonly string[], name: string): string | undefined {
  let value: string | undefined;
  for (const [index, word] of command.entries()) {
    if (index === 0) continue;
    const match = /^--?([^=]+)(?:=(.*))?$/s.exec(word);
    if (match?.[1] !== name) continue;
    value = match[2] ?? command[index + 1] ?? value;
  }
  return value;
}
