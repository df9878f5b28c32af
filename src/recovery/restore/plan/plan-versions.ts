import { AgentError } from '../../../base/errors/agent-error.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision } from '../../../formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import {
  isAtLeast,
  isUntested,
  parseRelease,
  type Release,
} from '../../../host/discovery/programs/etcd-release.ts';
import type { PlanInput } from './plan-request.ts';

/** The versions on a host. */
type HostVersions = Pick<HostFacts, 'agent' | 'etcd' | 'etcdVersion'>;
type SnapshotVersions = Pick<SnapshotManifest, 'id' | 'storageVersion' | 'clusterVersion' | 'etcdVersion'>;

/**
 * Returns the etcd release of a snapshot's data. During an upgrade or downgrade, the member that
 * made the snapshot can run another release, so the version in the file counts. It has no patch
 * release: a cluster of etcd 3.4.23 has the version 3.4.0.
 */
export function versionOfSnapshot({
  storageVersion,
  clusterVersion,
  etcdVersion,
}: Omit<SnapshotVersions, 'id'>): string | undefined {
  const inFile = storageVersion ?? clusterVersion;
  if (inFile === undefined || etcdVersion === undefined) return inFile ?? etcdVersion;
  return minorOf(inFile) === minorOf(etcdVersion) ? etcdVersion : inFile;
}

/**
 * Refuses a snapshot that is newer than the etcd of a host, because etcd does not support that.
 *
 * Tested: etcd 3.4 and 3.5 start on data from 3.5 to 3.7. etcd 3.6 exits on data from 3.7, so
 * `allowNewerSnapshot` has no effect there. It reports "version 3.7.0 is not supported" (etcd:
 * server/storage/schema/schema.go). If the data has only a cluster version, it reports "invalid
 * downgrade" (etcd: server/etcdserver/version/downgrade.go).
 *
 * @throws {AgentError} `GUARD_NEWER_SNAPSHOT` with every host whose etcd is older.
 */
export function refuseNewerSnapshot(
  input: Pick<PlanInput, 'allowNewerSnapshot'>,
  manifest: SnapshotVersions,
  facts: readonly HostVersions[],
): void {
  const version = versionOfSnapshot(manifest);
  const dataRelease = version === undefined ? undefined : parseRelease(version);
  if (dataRelease === undefined) return;
  const older = facts.flatMap(({ agent, etcdVersion }) => {
    const release = etcdVersion === undefined ? undefined : parseRelease(etcdVersion);
    return release === undefined || supportsData(release, dataRelease)
      ? []
      : [{ agent, etcdVersion, release }];
  });
  if (older.length === 0) return;
  // etcd 3.7 writes the storage version some time after the cluster version. A snapshot from that
  // time has only the cluster version.
  const isVersionFromFile = manifest.storageVersion !== undefined || manifest.clusterVersion !== undefined;
  const unableToStart = isVersionFromFile ? older.filter(({ release }) => isAtLeast(release, 3, 6)) : [];
  if (unableToStart.length === 0 && input.allowNewerSnapshot === true) return;
  const hosts = older.map(({ agent, etcdVersion }) => `${agent} (etcd ${etcdVersion ?? ''})`).join(', ');
  const hint =
    unableToStart.length === 0
      ? ''
      : '. etcd 3.6 and later do not start on data of a newer etcd, even with --allow-newer-snapshot';
  throw new AgentError(
    'GUARD_NEWER_SNAPSHOT',
    `${manifest.id} has data of etcd ${version ?? ''}, but these hosts will run an older etcd: ${hosts}${hint}`,
    { details: { hosts: older.map(({ agent }) => agent) } },
  );
}

/**
 * Refuses an etcd that is newer than the tested releases, before anything is stopped. The agent writes the data of a
 * restored member itself, and a new release can need another format.
 *
 * @throws {AgentError} `GUARD_UNTESTED_ETCD` with every such host.
 */
export function refuseUntestedEtcd(
  { allowUntestedEtcd = false }: Pick<PlanInput, 'allowUntestedEtcd'>,
  facts: readonly HostVersions[],
): void {
  const untested = facts.filter(runsUntestedEtcd);
  if (allowUntestedEtcd || untested.length === 0) return;
  const hosts = untested.map(({ agent, etcdVersion }) => `${agent} (etcd ${etcdVersion ?? ''})`).join(', ');
  throw new AgentError(
    'GUARD_UNTESTED_ETCD',
    `these hosts will run an etcd that is newer than the releases tested with this agent: ${hosts}`,
    { details: { hosts: untested.map(({ agent }) => agent) } },
  );
}

/** Whether the next start on this host runs an etcd that is newer than the tested releases. */
export function runsUntestedEtcd({ etcdVersion }: Pick<HostFacts, 'etcdVersion'>): boolean {
  return isUntested(etcdVersion);
}

/**
 * Refuses if the minor release of etcd on a host has changed since the plan, for example after a package upgrade.
 *
 * @throws {AgentError} `GUARD_CHANGED`
 */
export function requireSameRelease(
  planned: Pick<HostFacts, 'agent' | 'etcdVersion'>,
  now: Pick<HostFacts, 'etcdVersion'>,
): void {
  if (now.etcdVersion === undefined) return;
  // If the plan did not know the version, the operator has confirmed a warning about that.
  const isAccepted =
    planned.etcdVersion === undefined
      ? !runsUntestedEtcd(now)
      : minorOf(planned.etcdVersion) === minorOf(now.etcdVersion);
  if (isAccepted) return;
  throw new AgentError(
    'GUARD_CHANGED',
    `${planned.agent} will run etcd ${now.etcdVersion}, but the plan was made for ${planned.etcdVersion ?? 'an unknown version'}`,
  );
}

function supportsData(release: Release, { major, minor }: Release): boolean {
  return isAtLeast(release, major, minor);
}

/** Returns warnings about etcd versions that differ between hosts, will change, or are unknown. */
export function versionWarnings(
  { snapshot, allowNewerSnapshot }: PlanDecision,
  facts: readonly HostVersions[],
): string[] {
  const known = facts.filter(({ etcdVersion }) => etcdVersion !== undefined);
  const unknown = facts.filter(({ etcdVersion }) => etcdVersion === undefined).map(({ agent }) => agent);
  const minors = new Set(known.map(({ etcdVersion }) => minorOf(etcdVersion ?? '')));
  const mixed = known.map(({ agent, etcdVersion }) => `${agent} ${etcdVersion ?? ''}`).join(', ');
  return [
    ...(minors.size > 1 ? [`The hosts will run different etcd versions: ${mixed}.`] : []),
    ...(unknown.length > 0
      ? [
          `The etcd version of ${unknown.join(', ')} is unknown, so the agent cannot check that the snapshot fits it. Set \`etcd.binary\` there.`,
        ]
      : []),
    ...known.flatMap(({ agent, etcd, etcdVersion = '' }) =>
      etcd === undefined || minorOf(etcd.version) === minorOf(etcdVersion)
        ? []
        : [`${agent} runs etcd ${etcd.version} now, but the restore will start etcd ${etcdVersion}.`],
    ),
    ...(snapshot.etcdVersion === undefined && known.length > 0
      ? [
          'The etcd version of the snapshot is unknown, so the agent cannot check whether it is newer than the etcd of the hosts.',
        ]
      : []),
    ...(allowNewerSnapshot === true
      ? [
          `An older etcd may start on data of etcd ${snapshot.etcdVersion ?? '(unknown version)'}. etcd does not support this.`,
        ]
      : []),
  ];
}

function minorOf(version: string): string {
  const release = parseRelease(version);
  return release === undefined ? version : `${release.major}.${release.minor}`;
}
