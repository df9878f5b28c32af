import { AgentError } from '../../base/agent-error.ts';
import { readYaml } from './yaml-text.ts';

/**
 * Parses the file that etcd reads with `--config-file`.
 *
 * @throws {AgentError} `FILE_UNREADABLE` if it is not valid YAML. The message contains line and
 *   column.
 */
export function parseEtcdConfigFile(text: string, path: string): unknown {
  const { value, syntaxProblems } = readYaml(text);
  if (syntaxProblems.length === 0) return value;
  const problems = syntaxProblems.map(({ line, col, message }) => `${path}:${line}:${col} ${message}`);
  throw new AgentError(
    'FILE_UNREADABLE',
    `the configuration file of etcd is not valid YAML: ${problems.join('\n')}`,
  );
}
