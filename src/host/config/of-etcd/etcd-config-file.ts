import { AgentError } from '../../../base/errors/agent-error.ts';
import { readYaml, type Dialect } from '../yaml/yaml-text.ts';

const BOOLEAN = { tag: 'tag:yaml.org,2002:bool', default: true };

/**
 * etcd reads YAML 1.1 with go-yaml v2, where the last of two equal keys counts. The library's own schema for 1.1 does not fit:
 * it takes the name `e1` for a number.
 */
const ETCD_YAML: Dialect = {
  isLenient: true,
  options: {
    uniqueKeys: false,
    merge: true,
    customTags: (core) => [
      { ...BOOLEAN, test: /^(?:y|Y|yes|Yes|YES|on|On|ON)$/, resolve: () => true },
      { ...BOOLEAN, test: /^(?:n|N|no|No|NO|off|Off|OFF)$/, resolve: () => false },
      { tag: 'tag:yaml.org,2002:int', default: true, test: /^\d[\d_]*$/, resolve: wholeNumberOf },
      ...core,
    ],
  },
};

/** More problems mean that it is the wrong file. */
const MAX_PROBLEMS = 10;

/**
 * Parses the file that etcd reads with `--config-file`, as etcd does. Returns its keys in lower case.
 *
 * @throws {AgentError} `FILE_UNREADABLE` if it is not valid YAML. The message contains line and
 *   column.
 */
export function parseEtcdConfigFile(text: string, path: string): unknown {
  return withLowerCaseKeys(parseAsGoDoes(text, path, 'the configuration file of etcd'), 2);
}

/**
 * Parses the manifest of a static pod, or the configuration of the kubelet. Kubernetes reads YAML and JSON with the same
 * library as etcd.
 *
 * @throws {AgentError} as `parseEtcdConfigFile`.
 */
export function parseKubernetesFile(text: string, path: string): unknown {
  return parseAsGoDoes(text, path, 'a file of Kubernetes');
}

function parseAsGoDoes(text: string, path: string, what: string): unknown {
  const { value, syntaxProblems } = readYaml(text, ETCD_YAML);
  if (syntaxProblems.length === 0) return value;
  const problems = syntaxProblems
    .slice(0, MAX_PROBLEMS)
    .map(({ line, col, message }) => `${path}:${line}:${col} ${message}`);
  throw new AgentError('FILE_UNREADABLE', `${what} is not valid YAML: ${problems.join('\n')}`);
}

function wholeNumberOf(text: string): number {
  const digits = text.replaceAll('_', '');
  return Number.parseInt(digits, /^0[0-7]+$/.test(digits) ? 8 : 10);
}

/** etcd converts the file to JSON, and Go matches the names of JSON fields in any case. Its settings have two levels. */
function withLowerCaseKeys(value: unknown, levels: number): unknown {
  if (levels === 0 || typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key.toLowerCase(), withLowerCaseKeys(inner, levels - 1)]),
  );
}
