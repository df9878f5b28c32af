import { ESLint } from 'eslint';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import tseslint from 'typescript-eslint';
import { expect, test } from 'vitest';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** These rules need no types, and it takes many seconds to load those of the whole program. */
const eslint = new ESLint({ cwd: ROOT, overrideConfig: tseslint.configs.disableTypeChecked });

/** Returns the forbidden syntax that ESLint finds in the text if it is in this file. */
async function forbiddenIn(text: string, file: string): Promise<string[]> {
  const results = await eslint.lintText(text, { filePath: join(ROOT, file) });
  return results
    .flatMap(({ messages }) => messages)
    .filter(({ ruleId }) => ruleId === 'no-restricted-syntax')
    .map(({ message }) => message);
}

const QUORUM = `export function works(status: { hasQuorum: boolean }): boolean { return status.hasQuorum; }`;

test('only the assessment recommends commands that change members or data, and interprets the quorum', async () => {
  const recommendations = [
    `export const next = 'Run \`lifeboat member rejoin\`.';`,
    `export const next = (id: string): string => \`lifeboat restore undo \${id}\`;`,
  ];
  for (const text of recommendations) {
    expect(await forbiddenIn(text, 'src/health/doctor/checks/data.ts')).toHaveLength(1);
    expect(await forbiddenIn(text, 'src/health/advice/commands/commands.ts')).toEqual([]);
  }
  expect(await forbiddenIn(QUORUM, 'src/health/doctor/checks/data.ts')).toHaveLength(1);
  expect(await forbiddenIn(QUORUM, 'src/health/assessment/members/member-quorum.ts')).toEqual([]);
});

const DOCTOR = 'src/health/doctor/checks/data.ts';

test.each([
  `export const isUnit = supervisor.kind === 'systemd';`,
  `export const isOther = config.supervisor?.kind !== 'static-pod';`,
  `export const isKnown = ['systemd'].includes(config.supervisor.kind);`,
  `export const name = NAMES[supervisor.kind];`,
  `export const { kind } = config.supervisor;`,
  `export const { supervisor: { kind } } = config;`,
  `export const isChild = settings.kind === 'process';`,
  `switch (settings.kind) { case 'systemd': break; }`,
])('no code tests the kind of the supervisor: %s', async (text) => {
  expect(await forbiddenIn(text, DOCTOR)).toContainEqual(expect.stringContaining('SupervisorKind'));
});

test('code may show the kind of the supervisor, and test other kinds', async () => {
  const text = `export const shown = [supervisor.kind, { kind: supervisor.kind }, \`\${supervisor.kind}\`, plan.kind === 'undo'];`;
  expect(await forbiddenIn(text, DOCTOR)).toEqual([]);
});
