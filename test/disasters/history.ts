import { messageOf } from '../../src/base/errors/agent-error.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import type { Outcome } from './client.ts';
import { idsOf, inflict } from './faults.ts';
import { ROOT_PASSWORD } from './gateway.ts';
import { look } from './look.ts';
import { PLAN, planByHints } from './plan.ts';
import { restore } from './restore.ts';
import type { Step } from './scenario.ts';
import { LARGE_QUOTA_BYTES, respelledUrlOf, SMALL_QUOTA_BYTES, type Site } from './site.ts';
import type { Run } from './terminal.ts';

const LARGE_VALUE_BYTES = 200_000;
const EXISTS = /already exists/;

/** Plays the steps of a scenario on its cluster. */
export class History {
  /** Set when a restore has left the hosts in a state that the lab does not know. */
  isBroken = false;
  readonly #run: Run;
  readonly #site: Site;
  readonly #snapshots: string[] = [];
  /** What the client knew at the last snapshot. Unknown after a restore. */
  #saved: string | undefined;
  #turn = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#site = run.site;
  }

  async play(step: Step): Promise<void> {
    const { lab, client } = this.#site;
    switch (step.kind) {
      case 'write':
        await this.#put(step.count);
        return;
      case 'delete':
        await this.#remove(client.ledger.removable().slice(-step.count));
        return;
      case 'lease':
        await this.#lease(step.isRevoked);
        return;
      case 'add-user':
      case 'add-role':
      case 'enable-auth':
        await this.#changeAccess(step.kind);
        return;
      case 'compact':
        await this.#compact();
        return;
      case 'alarm':
        await this.#raiseAlarm(step.alarm, lab.host(step.host));
        return;
      case 'grow':
        await this.#grow();
        return;
      case 'tidy':
        await this.#tidy();
        return;
      case 'lower-quota':
        await this.#lowerQuota();
        return;
      case 'snapshot':
        await this.#save(lab.host(step.host), step.skipsUnchanged);
        return;
      case 'restore':
        await this.#restore(lab.host(step.host), step.from);
        return;
      case 'respell-url':
        for (const host of step.hosts) await this.#respell(lab.host(host));
        return;
      case 'kill':
      case 'freeze':
      case 'wipe':
      case 'wipe-and-start':
      case 'lag':
      case 'return':
      case 'cut-off':
      case 'break-login':
      case 'stop-agent':
        await inflict(
          this.#site,
          step.kind,
          step.hosts.map((host) => lab.host(host)),
        );
        if (step.kind === 'lag') await this.#site.settle();
    }
  }

  /** Returns the members in turn. */
  #url(): string {
    const hosts = this.#site.connected();
    return hosts[(this.#turn += 1) % hosts.length]?.clientUrl ?? '';
  }

  /** Stops at an alarm. */
  async #put(count: number, extras: { lease?: string; sizeBytes?: number } = {}): Promise<Outcome> {
    let outcome = 'acknowledged' as Outcome;
    for (let done = 0; done < count && outcome !== 'refused'; done += 1)
      await until(
        'a write',
        async () => (outcome = await this.#site.client.put(this.#url(), extras)) !== 'failed',
      );
    return outcome;
  }

  async #remove(ids: readonly number[]): Promise<void> {
    for (const id of ids) await this.#site.client.remove(this.#url(), id);
  }

  async #lease(isRevoked: boolean): Promise<void> {
    const { client } = this.#site;
    const { ID: lease } = await client.ask<{ ID: string }>(
      'lease/grant',
      { TTL: 3600 },
      /space exceeded|corrupt/,
    );
    if (lease === undefined || (await this.#put(1, { lease })) !== 'acknowledged' || !isRevoked) return;
    await client.remove(this.#url(), client.ledger.removable().at(-1) ?? 0, lease);
  }

  async #changeAccess(kind: 'add-user' | 'add-role' | 'enable-auth'): Promise<void> {
    const { client } = this.#site;
    const name = kind === 'enable-auth' ? 'root' : `name-${client.nextId()}`;
    if (kind !== 'add-role') await client.ask('auth/user/add', { name, password: ROOT_PASSWORD }, EXISTS);
    if (kind !== 'add-user') await client.ask('auth/role/add', { name }, EXISTS);
    if (kind === 'enable-auth') {
      await client.ask('auth/user/grant', { user: name, role: name });
      await client.ask('auth/enable');
    }
    await this.#site.settle();
    await client.readAccess();
  }

  async #compact(): Promise<void> {
    const { client } = this.#site;
    const { revision } = await client.readKeys();
    await client.ask('kv/compaction', { revision, physical: true }, /has been compacted|corrupt/);
  }

  async #raiseAlarm(alarm: string, host: LabHost): Promise<void> {
    this.#site.hadTrouble = true;
    const { memberId } = await idsOf(this.#site, host);
    await this.#site.client.ask('maintenance/alarm', { action: 'ACTIVATE', memberID: memberId, alarm });
    await look(this.#run, host);
  }

  async #grow(): Promise<void> {
    this.#site.hadTrouble = true;
    const count = (2 * SMALL_QUOTA_BYTES) / LARGE_VALUE_BYTES;
    await this.#put(count, { sizeBytes: LARGE_VALUE_BYTES });
    // etcd compares the quota with the size at its last commit, and a compaction commits.
    await this.#compact();
    if ((await this.#put(1)) === 'refused') await look(this.#run, this.#site.lab.host(0));
  }

  async #tidy(): Promise<void> {
    const { client, lab } = this.#site;
    // Under CORRUPT, etcd refuses deletes.
    await this.#disarm();
    await this.#remove(client.ledger.removable());
    await this.#compact();
    await this.#site.settle();
    for (const { clientUrl } of lab.hosts) {
      await until('a defragmentation', async () => {
        await client.gateway.call(clientUrl, 'maintenance/defragment');
        return true;
      });
    }
    await this.#disarm();
  }

  async #disarm(): Promise<void> {
    const { client } = this.#site;
    const { alarms = [] } = await client.ask<{ alarms: object[] }>('maintenance/alarm', { action: 'GET' });
    for (const alarm of alarms) await client.ask('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' });
  }

  async #lowerQuota(): Promise<void> {
    const site = this.#site;
    const lowered = (config: string): string =>
      config.replace(`"${LARGE_QUOTA_BYTES}"`, `"${SMALL_QUOTA_BYTES}"`);
    await Promise.all(site.lab.hosts.map((host) => site.reconfigure(host, lowered)));
    site.client.gateway.forgetTokens();
    await site.settle();
    await site.untilLinked();
  }

  /** Asks the agent directly, as its schedule does. */
  async #save(host: LabHost, skipUnchanged: boolean): Promise<void> {
    const { lab, client } = this.#site;
    await this.#site.settle();
    // The agent connects to an etcd that has just started only after a pause.
    await until(
      `an answer of etcd on ${host.name}`,
      async () => (await lab.ask(host, 'status', {})).etcd.revision !== undefined,
    );
    const known = `${client.ledger.acknowledged} writes, ${client.access}`;
    try {
      const { manifest } = await lab.ask(host, 'snapshot.save', { skipUnchanged });
      this.#run.note(`  | ${manifest?.id ?? 'skipped'}`);
      if (manifest !== undefined) this.#snapshots.push(manifest.id);
      else if ((this.#saved ?? known) !== known)
        this.#run.violations.push({
          check: 2,
          message: `a snapshot was skipped as unchanged: ${this.#saved ?? ''} -> ${known}`,
        });
      this.#saved = known;
    } catch (error) {
      this.#run.note(`  | ${messageOf(error)}`);
      if (!this.#site.hadTrouble) throw error;
    }
  }

  async #restore(host: LabHost, from: 'latest' | 'first'): Promise<void> {
    if (this.#snapshots.length === 0) await this.#save(host, false);
    const [first] = this.#snapshots;
    if (first === undefined) return;
    await this.#site.untilLinked();
    const source = from === 'first' ? ` --snapshot ${first}` : '';
    const planned = await planByHints(this.#run, host, `${PLAN} --discard-current${source}`);
    if (planned === undefined) return;
    this.isBroken = (await restore(this.#run, planned)) === 'broken';
    this.#saved = undefined;
    if (!this.isBroken) await this.#site.settle();
  }

  /** The flags of etcd and the configuration of the agent keep the address. */
  async #respell(host: LabHost): Promise<void> {
    const { memberId } = await idsOf(this.#site, host);
    const peerURLs = [respelledUrlOf(host)];
    this.#site.conditionsOf(host).add('respelled');
    await this.#site.client.ask('cluster/member/update', { ID: memberId, peerURLs });
    await this.#site.settle();
  }
}
