import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import type { SnapshotEncryption } from '../../../formats/snapshot/encryption-keys.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { keyWarnings, unknownNeedsWarning, type KeysOfHost } from './key-warnings.ts';

/** The first read of a snapshot of some GiB needs a few seconds. */
const NEEDS_TIMEOUT_MS = 20_000;
const KEYS_TIMEOUT_MS = 5000;

interface Planned {
  readonly snapshot: { readonly id: string };
  readonly holders: readonly string[];
  readonly hosts: readonly { readonly agent: string }[];
}

/**
 * Returns warnings about encryption keys that a snapshot needs and an API server lacks. Read-only. No
 * failure refuses the plan: it becomes a warning if a host is known to run an API server.
 */
export async function askForKeyWarnings(
  call: CallAgent,
  planned: Planned,
  signal: AbortSignal,
): Promise<string[]> {
  const askHosts = (needs: SnapshotEncryption['needs']): Promise<KeysOfHost[]> =>
    Promise.all(planned.hosts.map(({ agent }) => askHost(call, { agent, needs }, signal)));
  const found = await askHolders(call, planned, signal);
  if ('problem' in found) {
    const hasApiServer = (await askHosts([])).some(({ has }) => has !== undefined);
    return hasApiServer ? [unknownNeedsWarning(found.problem)] : [];
  }
  if (found.needs.length === 0) return [];
  return keyWarnings({ id: planned.snapshot.id, ...found }, await askHosts(found.needs));
}

async function askHolders(
  call: CallAgent,
  { snapshot: { id }, holders }: Planned,
  signal: AbortSignal,
): Promise<(SnapshotEncryption & { readonly holder: string }) | { readonly problem: string }> {
  let problem = 'no host has it';
  for (const holder of holders) {
    try {
      return {
        holder,
        ...(await call(holder, 'snapshot.encryption', { id }, { timeoutMs: NEEDS_TIMEOUT_MS, signal })),
      };
    } catch (error) {
      signal.throwIfAborted();
      problem = `${holder}: ${messageOf(error)}`;
      // The next holder would be as slow, and the operator waits.
      if (error instanceof AgentError && ['PEER_TIMEOUT', 'TIMED_OUT'].includes(error.code)) break;
    }
  }
  return { problem };
}

async function askHost(
  call: CallAgent,
  { agent, needs }: SnapshotEncryption & { readonly agent: string },
  signal: AbortSignal,
): Promise<KeysOfHost> {
  try {
    return {
      ...(await call(agent, 'host.encryption', { needs }, { timeoutMs: KEYS_TIMEOUT_MS, signal })),
      agent,
    };
  } catch (error) {
    signal.throwIfAborted();
    return { agent, unknown: messageOf(error) };
  }
}
