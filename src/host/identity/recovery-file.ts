import { CONFIG_DIRECTORY } from '../../base/files/config-directory.ts';
import type { KnownAgent } from './known-agents.ts';

// The reader finds its parts by these two texts, so they must never change.
const FIRST_LINE = '# Recovery file of ';
const AGENTS = '# Certificates of all agents. They show who signed the copies outside of the hosts:';
/** Ends at the last certificate, because an operator can add settings below it. */
const AGENTS_BLOCK = new RegExp(`${AGENTS}\\n((?:# .*\\n)*# -----END CERTIFICATE-----)`);

export function recoveryPathOf(name: string): string {
  return `${CONFIG_DIRECTORY}/recovery-${name}.yaml`;
}

export function isRecoveryFile(config: string): boolean {
  return config.startsWith(FIRST_LINE);
}

/** Whether a recovery file has this configuration, and the present certificate of each of these agents. */
export function isUpToDate(recovery: string, config: string, agents: readonly KnownAgent[]): boolean {
  const saved = formerAgentsIn(recovery) ?? '';
  const hasAgents = agents.every(({ certificates: [present] }) => saved.includes(present));
  return hasAgents && withoutComments(recovery) === withoutComments(config);
}

/** The result is a valid configuration: everything else is in comments. */
export function recoveryText(name: string, config: string, agents: string): string {
  const head = [
    `${FIRST_LINE}${name}. Store it off-site. It contains no secrets.`,
    '# If the host is lost: install etcd and etcd-lifeboat on a new one, copy this file to',
    `# ${CONFIG_DIRECTORY}/config.yaml, and run \`lifeboat init\`. See "All hosts are gone" in docs/runbook.md.`,
    '',
  ];
  const lines =
    agents === ''
      ? []
      : [
          '',
          AGENTS,
          ...agents
            .trimEnd()
            .split('\n')
            .map((line) => `# ${line}`),
        ];
  return [...head, withoutComments(config), ...lines, ''].join('\n');
}

/** Returns the agents that `recoveryText` added to a configuration, in the format of `formatAgents`. */
export function formerAgentsIn(config: string): string | undefined {
  return AGENTS_BLOCK.exec(config)?.[1]?.replaceAll(/^# /gm, '').concat('\n');
}

/** Removes what `recoveryText` added, if the configuration was a recovery file. */
function withoutComments(config: string): string {
  const own = config.replace(AGENTS_BLOCK, '');
  return (isRecoveryFile(own) ? own.replace(/^(#.*\n)+\n/, '') : own).trimEnd();
}
