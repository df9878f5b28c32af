import { until } from '../../../support/until.ts';
import { base64, ROOT_PASSWORD } from '../../gateway.ts';
import type { Site } from '../../site.ts';
import type { Story } from './story.ts';

// Requests that are in etcd's log, although etcd refused them.

export const QUOTA_BYTES = 1_000_000;
/** Earlier releases drop the reads of a transaction in a replay, and then accept it. */
const FIRST_EXACT_MINOR = 7;
const APP = { name: 'app', password: ROOT_PASSWORD };
const OWN_KEY = { key: base64('/of-app'), value: base64('refused') };
const DENIED = /permission denied/;

/** Adds a user who may write one key, and read none. */
export async function addApp({ client }: Site): Promise<void> {
  const { name } = APP;
  await client.ask('auth/user/add', APP, /already exists/);
  await client.ask('auth/role/add', { name }, /already exists/);
  await client.ask('auth/role/grant', { name, perm: { permType: 'WRITE', key: OWN_KEY.key } });
  await client.ask('auth/user/grant', { user: name, role: name });
}

export async function lackPermission(story: Story): Promise<void> {
  const key = base64('/app/1');
  await expectRefusal(DENIED, () => callAsApp(story, 'kv/put', { key }));
  const success = [{ request_put: OWN_KEY }, { request_range: { key } }];
  await refuseRead(story, DENIED, () => callAsApp(story, 'kv/txn', { success }));
}

/** etcd 3.4.23 accepts this write. Later releases want the permission to read. */
export async function writeWhatNewerRefuses(story: Story): Promise<void> {
  const success = [{ request_put: { ...OWN_KEY, value: base64('accepted'), prev_kv: true } }];
  await callAsApp(story, 'kv/txn', { success }).catch(() => undefined);
}

export async function readCompacted(story: Story): Promise<void> {
  const revision = await story.era.writers.catchUp();
  await story.site.client.ask('kv/compaction', { revision }, /has been compacted/);
  await refuseRead(story, /has been compacted/, () => writeAndRead(story, revision - 1));
}

export async function readFuture(story: Story): Promise<void> {
  await refuseRead(story, /future revision/, () => writeAndRead(story, 1e9), false);
}

export async function useUnknownLease(story: Story): Promise<void> {
  const put = { key: base64('/without-lease'), lease: 1e9 };
  const success = [{ request_put: OWN_KEY }, { request_put: put }];
  await expectRefusal(/lease not found/, () => call(story, 'kv/put', put));
  await expectRefusal(/lease not found/, () => call(story, 'kv/txn', { success }));
  await expectRefusal(/lease not found/, () => call(story, 'lease/revoke', { ID: put.lease }));
  await story.writeAndAim();
}

export async function failComparisons(story: Story): Promise<void> {
  const key = base64('/compared');
  const compare = [{ key, target: 'VERSION', result: 'GREATER', version: 1000 }];
  for (const failure of [[], [{ request_range: { key } }], [{ request_put: { key } }]])
    await story.site.client.ask('kv/txn', { compare, success: [{ request_put: OWN_KEY }], failure });
  await story.writeAndAim();
}

export async function exceedQuota(story: Story): Promise<void> {
  const { client } = story.site;
  const inject = async (): Promise<void> => {
    for (const value of [base64('v'.repeat(QUOTA_BYTES)), ''])
      await expectRefusal(/space exceeded/, () => call(story, 'kv/put', { ...OWN_KEY, value }));
    await story.writeFor(700);
    const { alarms = [] } = await client.ask<{ alarms: object[] }>('maintenance/alarm');
    for (const alarm of alarms) await client.ask('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' });
    await story.writeAndAim();
  };
  // The alarm can turn the checks of permissions off.
  await (story.parts.hasLogin ? story.disturb(inject) : inject());
}

/** @param isHidden - A replay with a write too many then fails a comparison, and has the right revision again. */
async function refuseRead(
  story: Story,
  error: RegExp,
  send: () => Promise<unknown>,
  isHidden = true,
): Promise<void> {
  const { client } = story.site;
  const key = base64('/after-refusal');
  const inject = async (): Promise<void> => {
    await expectRefusal(error, send);
    // A replay must accept this read, as the member does.
    const read = { key, range_end: base64('/b'), revision: story.era.writers.record.revision };
    const { header } = await (isHidden
      ? client.ask('kv/txn', { success: [{ request_put: { key } }, { request_range: read }] })
      : client.ask('kv/put', { key }));
    const revision = Number(header?.revision);
    story.aims.push({ ...story.here('revision'), revision });
    const compare = [{ key, target: 'MOD', result: 'EQUAL', mod_revision: revision }];
    if (isHidden) await client.ask('kv/txn', { compare, success: [{ request_put: { key } }] });
    await story.untilStored();
  };
  await (story.release.minor < FIRST_EXACT_MINOR ? story.disturb(inject) : inject());
}

async function expectRefusal(error: RegExp, send: () => Promise<unknown>): Promise<void> {
  await until(`etcd refuses with "${error.source}"`, async () => {
    const answer = await send().then(() => 'it accepted the request', String);
    if (!error.test(answer)) throw new Error(answer);
    return true;
  });
}

async function writeAndRead(story: Story, revision: number): Promise<void> {
  await call(story, 'kv/txn', {
    success: [{ request_put: OWN_KEY }, { request_range: { key: OWN_KEY.key, revision } }],
  });
}

async function call({ site, host }: Story, path: string, body: object): Promise<void> {
  await site.client.gateway.call(host.clientUrl, path, body);
}

async function callAsApp({ site, host: { clientUrl } }: Story, path: string, body: object): Promise<void> {
  const { gateway } = site.client;
  const { token } = await gateway.callAs<{ token: string }>(undefined, clientUrl, 'auth/authenticate', APP);
  await gateway.callAs(token, clientUrl, path, body);
}
