import { expect } from 'vitest';
import type { Host } from '../host.ts';
import type { Operator } from '../set-up-cluster.ts';

/** A command, and the host on which it is typed. */
export type Step = readonly [host: Host, command: string];

/** A host that has no agent yet cannot name the others. */
const ELSEWHERE = /another host|a host of the cluster|a surviving host/;

/**
 * Types a first step, and then each further one, which the output before it must offer word for word. If it belongs to
 * another host, that output must say so. Returns the last output.
 */
export async function followHints(operator: Operator, first: Step, ...hinted: Step[]): Promise<string> {
  let [host] = first;
  let { stdout } = await operator.try(...first);
  for (const step of hinted) {
    expectOffered({ host, stdout }, step);
    [host] = step;
    ({ stdout } = await operator.try(...step));
  }
  return stdout;
}

export function expectOffered(
  { host, stdout }: { host: Host; stdout: string },
  [target, command]: Step,
): void {
  const lines = stdout.split('\n');
  const offers = lines.flatMap((line, index) =>
    commandsIn(line).includes(command) ? [`${lines[index - 1] ?? ''} ${line}`] : [],
  );
  const namesTarget = (text: string): boolean => text.includes(target.name) || ELSEWHERE.test(text);
  expect
    .soft(
      offers.filter((text) => target === host || namesTarget(text)),
      `expected the hint to run \`${command}\` on ${target.name}, in the output on ${host.name}:\n${stdout}`,
    )
    .not.toEqual([]);
}

/** A command stands in backquotes, or at the end of a line. */
function commandsIn(line: string): string[] {
  return [...line.matchAll(/(?:lifeboat|systemctl) [^`]*/g)].map(([command]) => command.trim());
}
