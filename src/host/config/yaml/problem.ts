/** One problem in the configuration, with the path of its key. */
export interface Problem {
  readonly path: readonly (string | number)[];
  /**
   * Follows the key: "etcd.dataDir: must …". Never contains text from the file, which could be a
   * secret.
   */
  readonly message: string;
  /** True if line and column are those of the key, not of its value. */
  readonly atKey?: boolean;
}
