import { messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { memberDirOf, walDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { hasLog } from '../../etcd/wal/records/wal-entries.ts';
import {
  assessEmptyStart,
  emptyStartText,
  type EmptyStart,
  type PeerKnowledge,
} from '../../health/assessment/members/assess-empty-start.ts';
import type { Answer } from '../../health/assessment/members/evidence.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { OwnLog } from './own-log.ts';

interface GuardOptions {
  readonly directories: DataDirectories;
  readonly memberName: string;
  readonly peerUrls: readonly string[];
  /** The names of the other agents. */
  readonly peers: readonly string[];
  /** Returns why this host itself knows that it had data. */
  readonly own: () => Promise<string | undefined>;
  /** Only if etcd starts without asking. A blank log is then no data. */
  readonly ownLog?: Pick<OwnLog, 'isBlank'> | undefined;
  /** See `OwnLog.isOfNewMember`. Its cluster lists it as started before the data has arrived. */
  readonly isNewMember?: () => Promise<boolean>;
}

const ASK_TIMEOUT_MS = 5000;

/** Prevents the start of an etcd whose data is missing, until all peers answered whether it had data. */
export class EmptyStartGuard {
  readonly #options: GuardOptions;
  readonly #answers = new Map<string, Answer<PeerKnowledge>>();
  #isNewCluster = false;

  constructor(options: GuardOptions) {
    this.#options = options;
  }

  /** Whether etcd may start without data, from the answers so far. `undefined` if there is data. */
  async assess(): Promise<EmptyStart | undefined> {
    const { directories, own, ownLog, peers, isNewMember } = this.#options;
    if ((await hasLog(walDirOf(directories))) && (await ownLog?.isBlank()) !== true) {
      this.#isNewCluster = false;
      this.forgetAnswers();
      return undefined;
    }
    if (this.#isNewCluster || (await isNewMember?.()) === true) return { may: 'yes' };
    const unasked = { unknown: 'not asked yet' };
    return assessEmptyStart({
      own: await own(),
      peers: peers.map((agent) => ({ agent, member: this.#answers.get(agent) ?? unasked })),
    });
  }

  /** Returns why etcd must not start without data. `undefined` if it may start, or if there is data. */
  async reason(): Promise<string | undefined> {
    const found = await this.assess();
    return found === undefined ? undefined : emptyStartText(found, await this.#missingPath());
  }

  /** Whether there is no data, and nobody has said that there was some. */
  async mayBeNewHost(): Promise<boolean> {
    const found = await this.assess();
    return found !== undefined && found.may !== 'no';
  }

  /** Asks all peers, unless there is data. Then returns the same as `assess`. */
  async ask(call: CallAgent, signal: AbortSignal): Promise<EmptyStart | undefined> {
    const before = await this.assess();
    if (before === undefined || this.#isNewCluster) return before;
    await Promise.all(
      this.#options.peers.map(async (agent) => {
        this.#answers.set(agent, await this.#askPeer(agent, call, signal));
      }),
    );
    return await this.assess();
  }

  /** Each start needs new answers, because the host can lose its data between two starts. */
  forgetAnswers(): void {
    this.#answers.clear();
  }

  /** Allows one new, empty member on request of the operator. Ends when etcd has created its data. */
  allowNewCluster(): void {
    this.#isNewCluster = true;
  }

  async #askPeer(agent: string, call: CallAgent, signal: AbortSignal): Promise<Answer<PeerKnowledge>> {
    const { memberName, peerUrls } = this.#options;
    try {
      const options = { timeoutMs: ASK_TIMEOUT_MS, signal };
      const params = { memberName, peerUrls };
      const { member, isAwaited, unknown } = await call(agent, 'member.known', params, options);
      if (isAwaited === true) return { value: 'awaited', source: agent };
      return unknown === undefined ? { value: member ?? 'none', source: agent } : { unknown };
    } catch (error) {
      signal.throwIfAborted();
      return { unknown: messageOf(error) };
    }
  }

  async #missingPath(): Promise<string> {
    const { directories } = this.#options;
    const member = memberDirOf(directories.dataDir);
    if (await hasLog(walDirOf(directories))) return `the data in ${member}`;
    return (await pathExists(member)) ? `the write-ahead log in ${walDirOf(directories)}` : member;
  }
}
