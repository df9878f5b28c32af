import { memberDirOf } from '../../../etcd/data-directory/paths.ts';
import { isAbove } from '../../procfs/mount-table.ts';
import type { ConfigSections } from '../sections/config-schema.ts';
import type { Problem } from '../yaml/problem.ts';
import { commandProblems } from './command-checks.ts';
import { meshProblems } from './mesh-checks.ts';

/**
 * The sections that are valid on their own. Invalid sections are missing and are not compared with
 * others.
 */
export type ValidSections = { readonly [Name in keyof ConfigSections]?: ConfigSections[Name] | undefined };

/**
 * Returns the conflicts between keys, within a section and across sections.
 *
 * @param found - `etcdFile`: see `commandProblems`. `identity`: the own key of this host, if there is one.
 */
export function crossProblems(
  sections: ValidSections,
  found: { readonly etcdFile?: unknown; readonly identity?: unknown } = {},
): Problem[] {
  return [
    ...endpointProblems(sections),
    ...directoryProblems(sections),
    ...snapshotDirectoryProblems(sections),
    ...commandProblems(sections, found.etcdFile),
    ...meshProblems(sections, found.identity !== undefined),
    ...monitoringProblems(sections),
  ];
}

function monitoringProblems({ mesh, monitoring }: ValidSections): Problem[] {
  if (mesh === undefined || !monitoring?.enabled || monitoring.listen.port !== mesh.listen.port) return [];
  return [{ path: ['monitoring', 'listen'], message: 'must use a different port than mesh.listen' }];
}

function endpointProblems({ etcd }: ValidSections): Problem[] {
  if (etcd === undefined) return [];
  const scheme = etcd.endpoint.slice(0, etcd.endpoint.indexOf(':'));
  const secure = ['https', 'unixs'].includes(scheme);
  if (secure === (etcd.tls !== undefined)) return [];
  return secure
    ? [{ path: ['etcd', 'tls'], message: `is missing, but etcd.endpoint uses ${scheme}` }]
    : [
        {
          path: ['etcd', 'tls'],
          message: `has no effect, because etcd.endpoint uses ${scheme}. Remove it or use a URL with TLS`,
        },
      ];
}

function directoryProblems({ agent, etcd }: ValidSections): Problem[] {
  const problems: Problem[] = [];
  if (etcd?.walDir !== undefined && overlapsData(etcd.dataDir, etcd.walDir)) {
    problems.push({
      path: ['etcd', 'walDir'],
      message: 'must not overlap with etcd.dataDir. Omit it if etcd runs without --wal-dir',
    });
  }
  if (isInEtcdDirectory(agent?.stateDir, etcd)) {
    problems.push({ path: ['agent', 'stateDir'], message: 'must not be inside etcd.dataDir or etcd.walDir' });
  }
  return problems;
}

function snapshotDirectoryProblems({ agent, etcd, snapshots }: ValidSections): Problem[] {
  const path = ['snapshots', 'directory'];
  const problems: Problem[] = [];
  if (isInEtcdDirectory(snapshots?.directory, etcd)) {
    problems.push({
      path,
      message:
        'must not be inside etcd.dataDir or etcd.walDir, because losing those directories would also lose the snapshots',
    });
  }
  if (agent !== undefined && snapshots?.directory === agent.stateDir) {
    problems.push({
      path,
      message: 'must not be agent.stateDir itself. Use a subdirectory or another directory',
    });
  }
  return problems;
}

function overlapsData(dataDir: string, walDir: string): boolean {
  return dataDir === walDir || isAbove(memberDirOf(dataDir), walDir) || isAbove(walDir, dataDir);
}

function isInEtcdDirectory(path: string | undefined, etcd: ValidSections['etcd']): boolean {
  if (path === undefined || etcd === undefined) return false;
  return [etcd.dataDir, etcd.walDir].some((directory) => directory !== undefined && isAbove(directory, path));
}
