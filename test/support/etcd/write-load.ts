import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdMember } from './etcd-members.ts';

/** Enough to be written while the members are killed. */
const MIN_WRITES = 100;
/** 18 clients for three members. */
const CLIENTS_PER_MEMBER = 6;

/**
 * Writes through all members until they are killed: mostly puts, but also deletions and transactions, with and without
 * an effect. Returns the keys whose puts were acknowledged.
 */
export async function writeUntilKilled(
  members: readonly Pick<EtcdMember, 'endpoint' | 'name'>[],
  kill: () => Promise<void>,
  durationMs = 1500,
): Promise<string[]> {
  const acknowledged: string[] = [];
  const ended = new AbortController();
  const write = async ({ endpoint, name }: (typeof members)[number], client: number): Promise<void> => {
    for (let round = 0; !ended.signal.aborted; round += 1) {
      const key = `${name}/${client}/${round}`;
      try {
        await post(endpoint, 'put', { key: base64(key), value: base64('x'.repeat(round % 700)) });
        acknowledged.push(key);
        if (round % 5 === 0) await post(endpoint, 'deleterange', { key: base64('no-such-key') });
        if (round % 7 === 0) await post(endpoint, 'txn', { success: [] });
        if (round % 7 === 1)
          await post(endpoint, 'txn', { success: [{ request_put: { key: base64('t') } }] });
      } catch {
        return;
      }
    }
  };
  const writers = members.flatMap((member) =>
    Array.from({ length: CLIENTS_PER_MEMBER }, (_, client) => write(member, client)),
  );
  await sleep(durationMs);
  // On a busy machine, the first writes can take longer.
  while (acknowledged.length <= MIN_WRITES) await sleep(50);
  await kill();
  ended.abort();
  await Promise.all(writers);
  return acknowledged;
}

async function post(endpoint: string, call: string, body: object): Promise<void> {
  const response = await fetch(`${endpoint}/v3/kv/${call}`, { method: 'POST', body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
