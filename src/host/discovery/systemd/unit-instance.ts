/** Returns `a` for `etcd@a.service`. */
export function instanceOf(unit: string | undefined): string | undefined {
  return /^[^@]+@(.+)\.service$/.exec(unit ?? '')?.[1];
}
