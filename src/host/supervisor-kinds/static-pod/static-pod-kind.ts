import { dirname } from 'node:path';
import { AgentError } from '../../../base/agent-error.ts';
import { shellWord } from '../../../base/shell-word.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';

/** The kubelet runs etcd as a static pod. */
export function staticPodKind(section: SectionOf<'static-pod'>, _host: HostSections): SupervisorKind {
  const { manifest, controlPlane, podLogDir } = section;
  const missing = (): Promise<never> =>
    Promise.reject(new AgentError('SUPERVISOR_FAILED', 'the agent cannot control static pods yet'));
  return {
    etcdName: 'etcd',
    description: `the static pod ${manifest}`,
    startCommand: 'systemctl start kubelet',
    logCommand: `tail -n 50 ${shellWord(podLogDir)}/*_etcd-*/*/*.log`,
    etcdTarget: {},
    systemctl: 'systemctl',
    isChildOfAgent: false,
    stopsControlPlane: true,
    emptyStartPermitDir: undefined,
    agentNeeds: {
      etcdUnit: undefined,
      directories: [...new Set([manifest, ...controlPlane].map((path) => dirname(path)))],
    },
    open: missing,
    reasonNotToOpen: () => Promise.resolve(undefined),
    nextStart: () => Promise.resolve(undefined),
    startProgram: () => Promise.resolve(undefined),
    usesConfiguredData: () => Promise.resolve(false),
    launchForJoin: missing,
    bootUnit: () => Promise.resolve(undefined),
    etcdUser: () => Promise.resolve('root'),
  };
}
