import { join } from 'node:path';
import * as z from 'zod';
import { agentSection, DEFAULT_STATE_DIR } from './agent.ts';
import { etcdSection } from './etcd.ts';
import { meshSection } from './mesh.ts';
import { monitoringSection } from './monitoring.ts';
import { restoreSection } from './restore.ts';
import { snapshotsSection } from './snapshots.ts';
import { completeSupervisor, supervisorSection, type SupervisorConfig } from './supervisor.ts';
import { testRestoreSection } from './test-restore.ts';

/** The configuration file. Unknown keys are errors, so that a misspelled key is not ignored. */
export const configSchema = z.strictObject({
  agent: agentSection,
  etcd: etcdSection,
  supervisor: supervisorSection,
  mesh: meshSection.prefault({}),
  monitoring: monitoringSection.prefault({}),
  snapshots: snapshotsSection.prefault({}),
  restore: restoreSection.prefault({}),
  testRestore: testRestoreSection.prefault({}),
});

/** The sections of the file, with all defaults that do not depend on other keys. */
export type ConfigSections = z.output<typeof configSchema>;

/** Agents without a CA know each other's certificate. */
type MeshConfig = Omit<ConfigSections['mesh'], 'peers' | 'tls'> & {
  peers: readonly (ConfigSections['mesh']['peers'][number] & { readonly certificateSha256?: string })[];
  tls?: NonNullable<ConfigSections['mesh']['tls']> & { readonly isPinned?: true };
};
type SnapshotsConfig = ConfigSections['snapshots'] & { directory: string };

export type ContainerSettings = NonNullable<Extract<SupervisorConfig, { kind: 'systemd' }>['container']>;

/** The complete configuration, with all defaults. Keys and units are the same as in the file. */
export interface Config {
  readonly agent: Readonly<ConfigSections['agent']>;
  readonly etcd: Readonly<ConfigSections['etcd']>;
  readonly supervisor: Readonly<SupervisorConfig>;
  readonly mesh: Readonly<MeshConfig>;
  readonly monitoring: Readonly<ConfigSections['monitoring']>;
  readonly snapshots: Readonly<SnapshotsConfig>;
  readonly restore: Readonly<ConfigSections['restore']>;
  readonly testRestore: Readonly<ConfigSections['testRestore']>;
}

/** Adds the default paths below `agent.stateDir`. */
export function completeConfig(sections: ConfigSections): Config {
  const { agent, supervisor, snapshots } = sections;
  return {
    ...sections,
    supervisor: completeSupervisor(supervisor, agent.stateDir),
    snapshots: { ...snapshots, directory: snapshots.directory ?? defaultSnapshotDirectory(agent.stateDir) },
  };
}

/** Returns where the snapshots are if `snapshots.directory` is not set. */
export function defaultSnapshotDirectory(stateDir = DEFAULT_STATE_DIR): string {
  return join(stateDir, 'snapshots');
}
