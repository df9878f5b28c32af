/** Returns a number from 0 to `below` - 1. */
export type Random = (below: number) => number;

/** Returns a generator whose numbers depend only on the seed (mulberry32). */
export function randomFrom(seed: number): Random {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}

const ALARM = { alarm: 'NOSPACE', memberID: '7' };
/** Random names and revisions repeat. */
const EXPECTED_ERROR = /name already exists|revision has been compacted/;

/** Changes an etcd at random: keys, leases, compactions, users, roles and alarms. */
export async function writeAtRandom(endpoint: string, random: Random): Promise<void> {
  const call = async (path: string, body: object): Promise<Record<string, string>> => {
    const response = await fetch(`${endpoint}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
    const result = (await response.json()) as Record<string, string>;
    if (response.ok || EXPECTED_ERROR.test(result['message'] ?? '')) return result;
    throw new Error(`${path}: ${JSON.stringify(result)}`);
  };
  const key = (): string => base64(`key/${random(200)}`);
  const put = (): object => {
    const valueBytes = random(20) === 0 ? random(100_000) : random(300);
    return { key: key(), value: base64(String.fromCharCode(97 + random(26)).repeat(valueBytes)) };
  };
  // An alarm refuses the puts that follow.
  await call('maintenance/alarm', { action: 'DEACTIVATE', ...ALARM });
  let revision = 0;
  for (let writes = random(60); writes > 0; writes -= 1) {
    switch (random(12)) {
      case 0: {
        const { ID } = await call('lease/grant', { TTL: String(1000 + random(100_000)) });
        await call('kv/put', { ...put(), lease: ID });
        break;
      }
      case 1:
        await call('kv/deleterange', { key: key() });
        break;
      case 2:
        await call('kv/deleterange', { key: base64(`key/${random(10)}`), range_end: base64('key/5') });
        break;
      case 3:
        await call('kv/txn', { success: [{ request_put: put() }, { request_put: { key: base64('txn') } }] });
        break;
      case 4:
        if (revision > 0)
          await call('kv/compaction', { revision: String(1 + random(revision)), physical: true });
        break;
      case 5:
        await call('auth/user/add', { name: `user${random(30)}`, password: 'secret' });
        await call('auth/role/add', { name: `role${random(30)}` });
        break;
      default: {
        const response: { header?: { revision: string } } = await call('kv/put', put());
        revision = Number(response.header?.revision ?? 0);
      }
    }
  }
  if (random(4) === 0) await call('maintenance/alarm', { action: 'ACTIVATE', ...ALARM });
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
