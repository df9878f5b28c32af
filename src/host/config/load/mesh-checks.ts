import { isLoopback } from '../../../base/text/loopback.ts';
import type { ConfigSections } from '../sections/config-schema.ts';
import type { Problem } from '../yaml/problem.ts';
import { usesOwnIdentity } from './own-identity.ts';

type MeshSection = ConfigSections['mesh'];

interface Sections {
  readonly agent?: ConfigSections['agent'] | undefined;
  readonly mesh?: MeshSection | undefined;
}

/**
 * Checks that peers are unique and that all connections to other hosts use TLS.
 *
 * @param hasIdentity - See `usesOwnIdentity`.
 */
export function meshProblems({ agent, mesh }: Sections, hasIdentity: boolean): Problem[] {
  if (mesh === undefined || (hasIdentity && usesOwnIdentity(mesh))) return [];
  return [
    ...peerNameProblems(mesh, agent?.name),
    ...peerUrlProblems(mesh),
    ...(mesh.tls === undefined ? loopbackProblems(mesh) : tlsProblems(mesh)),
  ];
}

function peerNameProblems(mesh: MeshSection, self: string | undefined): Problem[] {
  const seen = new Set<string>();
  const problems: Problem[] = [];
  for (const [index, { name }] of mesh.peers.entries()) {
    const path = ['mesh', 'peers', index, 'name'];
    if (name === self)
      problems.push({ path, message: 'is the name of this agent. List only the other agents' });
    if (seen.has(name)) problems.push({ path, message: 'is used by another peer in the list' });
    seen.add(name);
  }
  return problems;
}

function peerUrlProblems(mesh: MeshSection): Problem[] {
  const seen = new Set<string>();
  const problems: Problem[] = [];
  for (const [index, { url }] of mesh.peers.entries()) {
    if (seen.has(url))
      problems.push({
        path: ['mesh', 'peers', index, 'url'],
        message: 'is used by another peer in the list',
      });
    seen.add(url);
  }
  return problems;
}

function loopbackProblems(mesh: MeshSection): Problem[] {
  const problems: Problem[] = [];
  if (!isLoopback(mesh.listen.host)) {
    problems.push({
      path: ['mesh', 'listen'],
      message: usesOwnIdentity(mesh)
        ? 'must be a loopback address, because this host has no key. If other hosts have agents, run `lifeboat invite --replace-key` on one of them, and the line that it prints here. On the first or only host, run `lifeboat init`, or set mesh.tls'
        : 'must be a loopback address, because mesh.tls is not set',
    });
  }
  if (mesh.peers.length > 0 && mesh.secretFile === undefined) {
    problems.push({
      path: ['mesh', 'secretFile'],
      message: 'is missing. Agents need either mesh.tls or mesh.secretFile to authenticate each other',
    });
  }
  for (const [index, { url }] of mesh.peers.entries()) {
    const { protocol, hostname } = new URL(url);
    if (protocol === 'ws:' && isLoopback(hostname)) continue;
    problems.push({
      path: ['mesh', 'peers', index, 'url'],
      message: 'must be ws:// with a loopback address, because mesh.tls is not set',
    });
  }
  return problems;
}

function tlsProblems(mesh: MeshSection): Problem[] {
  const problems: Problem[] = mesh.peers
    .map(({ url }, index) => ({ url, path: ['mesh', 'peers', index, 'url'] }))
    .filter(({ url }) => !url.startsWith('wss:'))
    .map(({ path }) => ({ path, message: 'must start with wss://, because mesh.tls is set' }));
  if (mesh.secretFile !== undefined) {
    problems.push({
      path: ['mesh', 'secretFile'],
      message: 'has no effect, because mesh.tls is set. Remove it',
    });
  }
  return problems;
}
