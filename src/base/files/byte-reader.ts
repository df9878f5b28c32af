/** Splits one stream of bytes into parts that follow each other. */
export class ByteReader {
  readonly #chunks: AsyncIterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Yields the next `sizeBytes`, or fewer at the end of the stream. Default: all that is left. */
  async *read(sizeBytes = Infinity): AsyncGenerator<Buffer> {
    for (let leftBytes = sizeBytes; leftBytes > 0 && (await this.#fill());) {
      const chunk = this.#take(Math.min(leftBytes, this.#rest.length));
      leftBytes -= chunk.length;
      yield chunk;
    }
  }

  /** Yields the bytes up to the end of the line, with its line feed. */
  async *readLine(): AsyncGenerator<Buffer> {
    for (let end = -1; end === -1 && (await this.#fill());) {
      end = this.#rest.indexOf('\n');
      yield this.#take(end === -1 ? this.#rest.length : end + 1);
    }
  }

  /** Ends the stream, so that it closes its file. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }

  #take(sizeBytes: number): Buffer {
    const taken = this.#rest.subarray(0, sizeBytes);
    this.#rest = this.#rest.subarray(sizeBytes);
    return taken;
  }

  /** Returns false at the end of the stream. */
  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next();
      if (next.done === true) return false;
      this.#rest = next.value;
    }
    return true;
  }
}
