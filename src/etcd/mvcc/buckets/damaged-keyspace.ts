import { AgentError } from '../../../base/errors/agent-error.ts';

/** Returns the error for invalid data of etcd in valid pages. */
export function damagedKeyspace(found: string): AgentError {
  return new AgentError('SNAPSHOT_DAMAGED', `the keyspace is damaged: ${found}`);
}

/** Formats the first bytes in hex, because the data can be long or secret. */
export function shownBytes(bytes: Buffer): string {
  return `0x${bytes.toString('hex', 0, 20)} (${bytes.length} bytes)`;
}
