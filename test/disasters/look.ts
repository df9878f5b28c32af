import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import { checkLook, greenViews } from './checks.ts';
import type { Site } from './site.ts';
import { type, type Run } from './terminal.ts';

/** For what follows by itself, on a busy machine. */
const PATIENCE_MS = 20_000;

/** Reads `status --all`, the page and /readyz on a host, and makes check 5. */
export async function look(run: Run, host: LabHost): Promise<ClusterStatus> {
  const { site } = run;
  const before = await site.client.tryRead();
  const [typed, page] = await Promise.all([
    type(run, host, 'lifeboat status --all -o json'),
    readPage(host),
    site.lab.ask(host, 'status', {}),
  ]);
  const status = JSON.parse(typed.stdout) as ClusterStatus;
  if (typeof status.headline !== 'string') throw new Error(`status --all failed: ${typed.output}`);
  const shouldBeReady = readinessOf(site);
  const isReady = await readReadiness(run, host, shouldBeReady);
  const after = await site.client.tryRead();
  const green = greenViews(typed.exitCode === 0 ? status : undefined, page);
  const takesWrites = green.length > 0 && (await writesSoon(site));
  run.violations.push(
    ...checkLook({ green, takesWrites, revisions: [before, after], isReady, shouldBeReady }),
  );
  return status;
}

/** An election on a busy machine must not count as a cluster that takes no writes. */
async function writesSoon({ client }: Site): Promise<boolean> {
  let outcome = 'failed';
  const isAnswered = async (): Promise<boolean> => (outcome = await client.tryWrite()) !== 'failed';
  await until('a write', isAnswered, PATIENCE_MS).catch(() => undefined);
  return outcome === 'acknowledged';
}

/** /readyz tells whether a restore could start. That depends on the agents, not on the health of etcd. */
function readinessOf(site: Site): boolean | undefined {
  if (site.hostsWith('no-agent').length > 0) return false;
  return site.hostsWith('no-login').length > 0 ? undefined : true;
}

async function readReadiness({ note }: Run, host: LabHost, expected: boolean | undefined): Promise<boolean> {
  let last = { isReady: false, text: '' };
  const isExpected = async (): Promise<boolean> => {
    const response = await fetch(`${host.monitoringUrl}/readyz`);
    last = { isReady: response.ok, text: await response.text() };
    return expected === undefined || response.ok === expected;
  };
  await until('/readyz', isExpected, PATIENCE_MS).catch(() => {
    note(`/readyz of ${host.name}: ${last.text}`);
  });
  return last.isReady;
}

/** Returns the first status that the page gets, and that is not from before this call. */
async function readPage({ monitoringUrl }: LabHost): Promise<ClusterStatus> {
  const askedMs = Date.now();
  const { body } = await fetch(`${monitoringUrl}/events`, { signal: AbortSignal.timeout(60_000) });
  let received = '';
  for await (const piece of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    received += piece;
    const events = [...received.matchAll(/^data: (.*)\n/gm)].map(
      ([, data = '']) => JSON.parse(data) as ClusterStatus,
    );
    const fresh = events.find(({ at }) => Date.parse(at) >= askedMs);
    if (fresh !== undefined) return fresh;
  }
  throw new Error('the page got no status');
}
