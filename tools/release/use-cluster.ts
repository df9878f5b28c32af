import { join } from 'node:path';
import type { LabCluster } from '../../test/support/lab-cluster.ts';
import { until } from '../../test/support/until.ts';
import { sortedSet } from './list-interface.ts';

/** What differs between releases. */
export interface Names {
  readonly testRestore: readonly string[];
  readonly restoreKeys: readonly string[];
  /** The section of the configuration. */
  readonly testRestoreSection: string;
  /** Whether the release has off-site copies, `snapshot prune` and `status --all`. */
  readonly hasOffsite: boolean;
  /** Whether the release has the log and included files. */
  readonly hasLog: boolean;
}

export interface Used {
  /** For each command, the paths of its JSON fields. Also the IDs of doctor's checks, and the served metrics. */
  readonly outputs: Record<string, string[]>;
  readonly snapshot: string;
  readonly operation: string;
}

/** Whether these fields exist depends on the moment or on the machine. */
const BY_CHANCE = new Set([
  ...['walEntriesNewer', 'reflinked', 'note', 'hint', 'warnings', 'proposals', 'lastError', 'running'],
  ...[
    'step',
    'bytes',
    'totalBytes',
    'lostAtMost',
    'lossUnknown',
    'newestAt',
    'dataAt',
    'offsiteDataAt',
    'expiredAt',
    'seconds',
  ],
  'etcd_lifeboat_newest_offsite_copy_timestamp_seconds',
  'etcd_lifeboat_writes_at_risk_seconds',
]);

function isStable(path: string): boolean {
  return !path.split(/\[\]|\./).some((field) => BY_CHANCE.has(field));
}

export function namesIn(commands: readonly string[]): Names {
  const hasOffsite = commands.includes('snapshot push');
  const hasLog = commands.includes('changes');
  return commands.includes('drill run')
    ? {
        testRestore: ['drill', 'run'],
        restoreKeys: ['snapshot', 'put-back'],
        testRestoreSection: 'drill',
        hasOffsite,
        hasLog,
      }
    : {
        testRestore: ['snapshot', 'test-restore'],
        restoreKeys: ['snapshot', 'restore-keys'],
        testRestoreSection: 'testRestore',
        hasOffsite,
        hasLog,
      };
}

/** Returns the sections that give a host both schedules, and let etcd outlive its agent. */
export function sectionsFor({ testRestoreSection }: Names): Record<string, Record<string, unknown>> {
  const scheduled = { schedule: { cron: '0 0 1 1 *', jitterSeconds: 0 } };
  return { snapshots: scheduled, [testRestoreSection]: scheduled, supervisor: { onAgentStop: 'leave' } };
}

/**
 * Returns a function that runs a command on the first host, and adds its JSON fields to `outputs`.
 */
export function recordingOutputs(
  lab: LabCluster,
  outputs: Used['outputs'],
): <T>(name: string, ...words: string[]) => Promise<T> {
  const host = lab.host(0);
  return async <T>(name: string, ...words: string[]): Promise<T> => {
    const { stdout, stderr } = await lab.cli(host, '--config', host.configFile, '-o', 'json', ...words);
    // doctor prints its result and fails if a check fails, so the exit status says too little.
    const result = JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as object;
    if ('error' in result) throw new Error(`lifeboat ${words.join(' ')} failed: ${stdout}${stderr}`);
    outputs[name] = sortedSet(fieldsOf(result)).filter(isStable);
    return result as T;
  };
}

/**
 * Types on the first host what a user does in a week. Ends with a finished restore, and a plan to
 * undo it.
 */
export async function useCluster(lab: LabCluster, names: Names): Promise<Used> {
  const host = lab.host(0);
  const outputs: Used['outputs'] = {};
  const json = recordingOutputs(lab, outputs);
  await untilLinked(lab);
  for (const key of ['one', 'two', 'three']) await lab.ctl(host, 'put', key, `value of ${key}`);
  const { id } = (await json<{ manifest: { id: string } }>('save', 'snapshot', 'save')).manifest;
  const file = join(host.directory, 'exported.db');
  await json('copy', 'snapshot', 'copy');
  await json('export', 'snapshot', 'export', id, file);
  await json('import', 'snapshot', 'import', file);
  await lab.ctl(host, 'del', 'one');
  await json('restore-keys', ...names.restoreKeys, id, 'one', '--yes');
  await json('verify', 'snapshot', 'verify', id);
  await json('inspect', 'snapshot', 'inspect', id);
  await json('keys', 'snapshot', 'keys', id);
  const planWords = ['restore', 'plan', '--discard-current', '--snapshot', id];
  const { hash } = await json<{ hash: string }>('plan', ...planWords);
  const run = await json<{ operation: string; phase: string }>('run', 'restore', 'run', '--confirm', hash);
  if (run.phase !== 'finished') throw new Error(`the restore ended as ${run.phase}`);
  await lab.ctl(host, 'put', 'after', 'the restore');
  await json('test-restore', ...names.testRestore, id);
  if (names.hasOffsite) {
    await json('push', 'snapshot', 'push', id);
    await json('list-offsite', 'snapshot', 'list', '--offsite');
    await json('prune', 'snapshot', 'prune', '--dry-run');
    await json('status-all', 'status', '--all');
  }
  await json('undo-plan', 'restore', 'plan', '--undo', run.operation);
  await json('list', 'snapshot', 'list');
  await json('restore-status', 'restore', 'status');
  await json('clean', 'restore', 'clean', '--dry-run');
  await json('status', 'status');
  await json('audit-verify', 'audit', 'verify');
  await json('config-check', 'config', 'check');
  const { hosts } = await json<{ hosts: { checks: { id: string }[] }[] }>('doctor', 'doctor');
  outputs['doctor-checks'] = sortedSet(hosts.flatMap(({ checks }) => checks.map((check) => check.id)));
  const metrics = await (await fetch(`${host.monitoringUrl}/metrics`)).text();
  outputs['metrics'] = sortedSet(
    [...metrics.matchAll(/^# TYPE (etcd_lifeboat\w+)/gm)].map(([, name = '']) => name),
  ).filter(isStable);
  return { outputs, snapshot: id, operation: run.operation };
}

/** Waits until each member serves, and each agent is connected to all others. */
export async function untilLinked(lab: LabCluster): Promise<void> {
  await lab.untilHealthy();
  for (const host of lab.hosts) {
    await until(`the links of ${host.name}`, async () => {
      const { peers } = await lab.json<{ peers: { state: string }[] }>(host, 'status');
      return peers.every(({ state }) => state === 'connected');
    });
  }
}

function fieldsOf(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => {
    const innerPath = path === '' ? key : `${path}.${key}`;
    return [innerPath, ...fieldsOf(inner, innerPath)];
  });
}
