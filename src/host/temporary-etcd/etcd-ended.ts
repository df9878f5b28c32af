/** The temporary etcd ended before its work was complete. */
export class EtcdEnded extends Error {
  override readonly name = 'EtcdEnded';
  /** `exit status 2` or `signal SIGKILL`. */
  readonly how: string;
  /** Error lines from its log. */
  readonly errorLines: string;

  constructor(how: string, errorLines: string) {
    super(`etcd ended unexpectedly (${how}): ${errorLines}`);
    this.how = how;
    this.errorLines = errorLines;
  }
}
