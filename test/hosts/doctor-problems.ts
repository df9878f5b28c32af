/**
 * Returns the warnings and failures in the output of `lifeboat doctor`. Leaves out that the disk of a machine of the lab is in
 * memory.
 */
export function problemsIn(report: string): string[] {
  return report
    .split('\n')
    .filter((line) => /^(warn|fail) /.test(line))
    .filter(
      (line) => !/^warn +data\.directory .* can lose its data when the host restarts .*overlay/.test(line),
    );
}
