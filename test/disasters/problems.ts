import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import { notAccepted, type, type Run, type Typed } from './terminal.ts';

interface Problem {
  readonly severity: string;
  readonly steps: readonly { readonly host?: string; readonly command?: string }[];
}

/** Types the commands for the most urgent problem of a cluster with quorum. Returns whether there were any. */
export async function fixProblem(run: Run, status: ClusterStatus): Promise<boolean> {
  const { problems = [] } = status as { problems?: readonly Problem[] };
  const { steps = [] } = problems.find(({ severity }) => severity === 'critical') ?? {};
  const commands = steps.flatMap(({ host: name, command }) => {
    const host = run.site.lab.hosts.find((one) => one.name === name);
    return host !== undefined && command !== undefined && staysInLab(host, command)
      ? [{ host, command }]
      : [];
  });
  for (const { host, command } of commands) {
    const typed = await typeWhenConnected(run, host, command);
    // The advice says to continue then.
    if (typed.exitCode === 0 || typed.output.includes('has been compacted')) continue;
    notAccepted(run, command, typed);
    break;
  }
  return commands.length > 0;
}

/** Without an endpoint, etcdctl would ask a real etcd on this machine. */
function staysInLab({ clientUrl }: LabHost, command: string): boolean {
  return command.startsWith('lifeboat member ') || command.includes(`etcdctl --endpoints ${clientUrl} `);
}

/** etcd changes no members until they have been connected for five seconds. A person is never that fast. */
async function typeWhenConnected(run: Run, host: LabHost, command: string): Promise<Typed> {
  let typed = await type(run, host, command);
  const isDecided = async (): Promise<boolean> => {
    if (!typed.output.includes('unhealthy cluster')) return true;
    typed = await type(run, host, command);
    return false;
  };
  await until('connected members', isDecided, 15_000).catch(() => undefined);
  return typed;
}
