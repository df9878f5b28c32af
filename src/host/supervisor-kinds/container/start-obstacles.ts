import { resolve } from 'node:path';
import { shellCommand } from '../../../base/text/shell-word.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import { listPrograms, readEtcdProcess, type EtcdProcess } from '../../discovery/launch/etcd-processes.ts';
import { showUnit } from '../../discovery/systemd/show-unit.ts';
import { toHostOf } from './container-facts.ts';
import type { Container } from './container.ts';

const BITNAMI_SCRIPT = '/opt/bitnami/scripts/etcd/run.sh';
const BITNAMI_CONFIG = '/opt/bitnami/etcd/conf/etcd.yaml';

/**
 * Returns why etcd would not come back after a restore, and what to change. Names only setups that are
 * known to fail.
 *
 * @throws {AgentError} `SUPERVISOR_FAILED`
 */
export async function findStartObstacle(
  container: Container,
  facts: ContainerFacts,
  signal: AbortSignal,
): Promise<string | undefined> {
  const obstacle =
    findScriptObstacle(facts, container.engine) ?? (await findRemovingUnit(container, facts, signal));
  return obstacle && `${container.title} ${obstacle}`;
}

/**
 * With several members in ETCD_INITIAL_CLUSTER, Bitnami's script manages the membership at each start.
 * It exits if its stored member ID is gone, and it empties the data directory of a member that it takes
 * for removed (bitnami/containers: libetcd.sh, etcd_initialize). Any other command skips that.
 */
export function findScriptObstacle(facts: ContainerFacts, engine: string): string | undefined {
  const words = [facts.Path, ...facts.Args];
  const variable = (name: string): string =>
    facts.Config.Env.findLast((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1) ?? '';
  if (!words.includes(BITNAMI_SCRIPT) || !/[^,; ][,; ]+[^,; ]/.test(variable('ETCD_INITIAL_CLUSTER')))
    return undefined;
  const file = toHostOf(facts)(BITNAMI_CONFIG) === undefined ? [] : ['--config-file', BITNAMI_CONFIG];
  const command = shellCommand(['etcd', ...file, ...words.slice(words.lastIndexOf(BITNAMI_SCRIPT) + 1)]);
  const service = composeLabel(facts, 'service') ?? facts.Name;
  return [
    "runs Bitnami's start script. With several members, that script fails after a restore, and can delete data.",
    `Skip it with these lines in ${composeLabel(facts, 'project.config_files') ?? 'the compose file, or with this command in `run`'}:`,
    '  services:',
    `    ${service}:`,
    `      command: ${command}`,
    ...(variable('ETCD_ROOT_PASSWORD') === ''
      ? []
      : ['Remove ETCD_ROOT_PASSWORD there, because etcd would log it.']),
    `Then run \`${engine} compose up --no-start ${service}\`, which stops etcd. Do this on each host.`,
    `While the cluster works, run \`${engine} start ${facts.Name}\` before you change the next host`,
  ].join('\n');
}

/** `compose up` ends with its last container. Its unit then runs its command for a stop. */
async function findRemovingUnit(
  container: Container,
  facts: ContainerFacts,
  signal: AbortSignal,
): Promise<string | undefined> {
  const project = composeLabel(facts, 'project');
  if (project === undefined) return undefined;
  for (const pid of await listPrograms(isComposeUp)) {
    const seen = await readEtcdProcess(pid);
    if (seen?.unit?.ofUser !== false || !isOfProject(seen, facts)) continue;
    const { stopWords } = await showUnit(seen.unit.name, 'systemctl', signal);
    if (!stopWords.includes('down')) continue;
    const endsWithAny = seen.argv.some((word) => /^--(abort-on-container-exit|exit-code-from)/.test(word));
    const label = `com.docker.compose.project=${project}`;
    if (endsWithAny || (await container.countWithLabel(label, signal)) <= 1)
      return `is removed when it stops: ${seen.unit.name} then ends, and runs \`compose down\`. In that unit, add \`--detach\` to \`compose up\`, set \`Type=oneshot\` and \`RemainAfterExit=yes\`, and remove \`Restart=\`. Then run \`systemctl daemon-reload\` and \`systemctl restart ${seen.unit.name}\``;
  }
  return undefined;
}

function isComposeUp([program = '', ...words]: readonly string[]): boolean {
  const isCompose = [program, ...words.slice(0, 1)].some((word) => word.endsWith('compose'));
  return (
    isCompose && words.includes('up') && !words.some((word) => ['-d', '--detach', '--wait'].includes(word))
  );
}

function isOfProject({ argv, workingDirectory = '/' }: EtcdProcess, facts: ContainerFacts): boolean {
  const files = composeLabel(facts, 'project.config_files')?.split(',') ?? [];
  const paths = argv.map((word) => resolve(workingDirectory, word.replace(/^--[\w-]+=/, '')));
  const directory = composeLabel(facts, 'project.working_dir');
  return [workingDirectory, ...paths].some((path) => path === directory || files.includes(path));
}

function composeLabel({ Config }: ContainerFacts, name: string): string | undefined {
  return Config.Labels?.[`com.docker.compose.${name}`];
}
