import { parseStoredJson } from '../../base/encodings/stored-json.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { CONFIG_DIRECTORY } from '../../base/files/config-directory.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import { signersFile, type Signers } from '../../formats/agents/signers.ts';

// The reader finds its parts by these texts, so they must never change.
const FIRST_LINE = '# Recovery file of ';
const AGENTS = '# Certificates of all agents. They show who signed the copies outside of the hosts:';
const SIGNERS = '# Hosts that signed copies, and those that are distrusted: ';
const CA = '# CA of the bucket:';
const CA_BLOCK = new RegExp(`^${CA}\\n((?:# .*\\n)*?# -----END CERTIFICATE-----\\n(?!# -----BEGIN))`, 'm');
const SIGNERS_LINE = new RegExp(`^${SIGNERS}(.*)\\r?\\n`, 'm');
/** Ends at the last certificate, because an operator can add settings below it. */
const AGENTS_BLOCK = new RegExp(`${AGENTS}\\n((?:# .*\\n)*# -----END CERTIFICATE-----)`);

export function recoveryPathOf(name: string): string {
  return `${CONFIG_DIRECTORY}/recovery-${name}.yaml`;
}

export function isRecoveryFile(config: string): boolean {
  return config.trimStart().startsWith(FIRST_LINE);
}

/**
 * The result is a valid configuration: everything else is in comments.
 *
 * @param ca - From `readBucketCa`.
 */
export function recoveryText(
  name: string,
  config: string,
  agents: string,
  { signers, ca }: { readonly signers?: Signers | undefined; readonly ca?: string | undefined } = {},
): string {
  const head = [
    `${FIRST_LINE}${name}. Store it off-site. It contains no secrets.`,
    '# If all hosts are lost: install etcd and etcd-lifeboat on a new one, and run',
    '# `lifeboat init --recover FILE`. See "All hosts are gone" in docs/runbook.md.',
    // In the head, because 0.1.0 takes no line of it for a part of the configuration.
    ...(signers === undefined ? [] : [`${SIGNERS}${JSON.stringify({ version: 1, ...signers })}`]),
    ...(ca === undefined ? [] : [CA, ...asComments(ca)]),
    '',
  ];
  const lines = agents === '' ? [] : ['', AGENTS, ...asComments(agents)];
  return [...head, withoutComments(config), ...lines, ''].join('\n');
}

function asComments(text: string): string[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => `# ${line}`);
}

/** Returns the CA of the bucket that `recoveryText` added to a configuration. */
export function bucketCaIn(config: string): string | undefined {
  return CA_BLOCK.exec(tidy(config))?.[1]?.replaceAll(/^# /gm, '');
}

/** Returns the agents that `recoveryText` added to a configuration, in the format of `formatAgents`. */
export function formerAgentsIn(config: string): string | undefined {
  return AGENTS_BLOCK.exec(tidy(config))?.[1]?.replaceAll(/^# /gm, '').concat('\n');
}

/**
 * Returns the signers that `recoveryText` added to a configuration.
 *
 * @param path - For the error.
 * @throws {AgentError} `CONFIG_INVALID`, `FORMAT_TOO_NEW`. Without the line, a distrusted host would be trusted.
 */
export function signersIn(config: string, path: string): Signers | undefined {
  const text = SIGNERS_LINE.exec(tidy(config))?.[1];
  if (text === undefined) return undefined;
  const found = parseStoredJson(text, signersFile, 'line');
  if (found.state === 'read') return { names: found.value.names, distrusted: found.value.distrusted };
  if (found.state === 'newer') throw formatTooNew(path, found.problem);
  throw new AgentError(
    'CONFIG_INVALID',
    `${path}: the comment "${SIGNERS.trimEnd()}" is damaged (${found.problem}). Copy it from another recovery file. Or remove it, and repeat each \`lifeboat member forget --distrust\``,
  );
}

/** Removes what `recoveryText` added, if the configuration was a recovery file. */
function withoutComments(config: string): string {
  const own = tidy(config).replace(AGENTS_BLOCK, '').replace(CA_BLOCK, '').replace(SIGNERS_LINE, '');
  return (isRecoveryFile(own) ? own.replace(/^(#.*\n)+\n/, '') : own).trimEnd();
}

/** Removes the blanks that a mail or a password manager adds around comments. YAML ignores them, too. */
function tidy(config: string): string {
  const lines = config.split('\n').map((line) => (line.trimStart().startsWith('#') ? line.trimEnd() : line));
  return lines.join('\n').replace(/^\s*\n/, '');
}
