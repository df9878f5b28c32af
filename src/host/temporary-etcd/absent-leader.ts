import { request } from 'node:http';
import { systemCodeOf } from '../../base/errors/agent-error.ts';
import { systemClock } from '../../base/time/clock.ts';
import { readRequests, type Requests } from '../../etcd/wal/read/request-file.ts';
import { maxBytesOf, numberField, writeMessageField } from '../../etcd/wal/requests/encode-protobuf.ts';
import { FIRST_TERM, shortId } from '../../etcd/wal/write/new-log.ts';

export interface Follower {
  readonly peerSocket: string;
  readonly ids: { readonly cluster: string; readonly member: string; readonly absent: string };
  /** The last entry in its log. */
  readonly afterIndex: number;
  /** The requests for the next entries. See `readRequests`. */
  readonly requestFile: string;
}

/** raft: raftpb/raft.proto, Message and MsgApp. */
const FIELD = { type: 1, to: 2, from: 3, term: 4, logTerm: 5, index: 6, entries: 7, commit: 8 } as const;
const APPEND = 3;
/** An entry has its type, its term, its index and then its request. */
const NORMAL = 0;
/** Each message needs a term above those of the elections that etcd 3.4 has tried since the last one. */
const TERMS_PER_ENTRY = 2n ** 24n;
const RETRY_MS = 5;

/** Sends entries to a temporary etcd in the name of its absent voter. Each is committed at once. */
export class AbsentLeader implements AsyncDisposable {
  readonly #follower: Follower;
  readonly #batches: AsyncGenerator<Requests>;
  #waiting: Requests = [];
  #sentIndex: number;
  #memory = Buffer.alloc(0);

  constructor(follower: Follower) {
    this.#follower = follower;
    this.#batches = readRequests(follower.requestFile, { reusesMemory: true });
    this.#sentIndex = follower.afterIndex;
  }

  /** Returns when etcd has received the entries. It applies them later. */
  async sendUpTo(index: number): Promise<void> {
    while (this.#sentIndex < index) {
      if (this.#waiting.length === 0) this.#waiting = await this.#nextBatch();
      const requests = this.#waiting.splice(0, index - this.#sentIndex);
      await this.#send(this.#encodeAppend(requests));
      this.#sentIndex += requests.length;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#batches.return(undefined);
  }

  async #nextBatch(): Promise<Requests> {
    const next = await this.#batches.next();
    if (next.done === true) throw new Error(`the requests end with entry ${this.#sentIndex}`);
    return next.value;
  }

  #encodeAppend(requests: Requests): Buffer {
    const [{ ids }, afterIndex] = [this.#follower, this.#sentIndex];
    const lastIndex = afterIndex + requests.length;
    const head = Buffer.concat([
      numberField(FIELD.type, APPEND),
      numberField(FIELD.to, BigInt(`0x${ids.member}`)),
      numberField(FIELD.from, BigInt(`0x${ids.absent}`)),
      numberField(FIELD.term, BigInt(lastIndex) * TERMS_PER_ENTRY),
      numberField(FIELD.logTerm, FIRST_TERM),
      numberField(FIELD.index, afterIndex),
      numberField(FIELD.commit, lastIndex),
    ]);
    const sizeBytes = requests.reduce((sum, request) => sum + maxBytesOf(3, request), head.length);
    if (sizeBytes > this.#memory.length) this.#memory = Buffer.allocUnsafeSlow(2 * sizeBytes);
    let [at, index] = [head.copy(this.#memory), afterIndex];
    for (const request of requests) {
      index += 1;
      at = writeMessageField(
        this.#memory,
        { at, field: FIELD.entries },
        [NORMAL, FIRST_TERM, index],
        request,
      );
    }
    return this.#memory.subarray(0, at);
  }

  /** A repeated message does no harm, because raft ignores the entries that it has. */
  async #send(message: Buffer): Promise<void> {
    for (;;) {
      try {
        await post(this.#follower, message);
        return;
      } catch (error) {
        // etcd is still starting, or has ended. The caller notices the latter, and reports its log.
        if (systemCodeOf(error) === undefined) throw error;
        await systemClock.sleep(RETRY_MS, new AbortController().signal);
      }
    }
  }
}

/** etcd: etcdserver/api/rafthttp/http.go, pipelineHandler. */
function post({ peerSocket: socketPath, ids }: Follower, message: Buffer): Promise<void> {
  const headers = {
    'X-Etcd-Cluster-ID': shortId(ids.cluster),
    'X-Server-Version': '3.4.0',
    'X-Min-Cluster-Version': '3.0.0',
  };
  return new Promise((resolve, reject) => {
    request({ socketPath, path: '/raft', method: 'POST', headers, agent: false }, (response) => {
      response.resume();
      if (response.statusCode === 204) resolve();
      else
        reject(new Error(`the temporary etcd refused entries with the status ${response.statusCode ?? 0}`));
    })
      .on('error', reject)
      .end(message);
  });
}
