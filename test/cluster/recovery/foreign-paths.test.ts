import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { canonicalSha256 } from '../../../src/formats/fields/canonical-json.ts';
import type { PlanHost, RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { openHealthyScene, PATIENT, plan, putKeys, save, threeOf } from '../restore-scene.ts';
import { ask, impersonate } from '../setup/impersonate.ts';

/** The plan with other facts about one host, and with the right hash. */
function withHost(made: RestorePlan, agent: string, changes: Partial<PlanHost>): RestorePlan {
  const hosts = made.decided.hosts.map((host) => (host.agent === agent ? { ...host, ...changes } : host));
  const decided = { ...made.decided, hosts };
  return { ...made, decided, hash: canonicalSha256(decided) };
}

test('a host takes paths and programs from its own configuration, whatever a peer plans for it', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, , h3] = threeOf(scene);
  await putKeys(h1, 100);
  await save(scene, h1);
  const made = await plan(scene, h1, '--discard-current');
  await scene.lab.stopAgent(h3, 'SIGTERM');
  await using peer = await impersonate(scene, h3, h1);
  const advance = async (sent: RestorePlan, goal: string) =>
    await ask(peer, 'restore.advance', {
      operation: sent.decided.operation,
      epoch: { counter: 1, agent: h3.name },
      planHash: sent.hash,
      plan: sent,
      requestedBy: 'a stranger',
      goal,
      seenVersion: 0,
      waitMs: 100,
    });

  const elsewhere = join(scene.directory, 'elsewhere');
  for (const path of ['dataDir', 'walDir'] as const) {
    expect(await advance(withHost(made, h1.name, { [path]: elsewhere }), 'prepare')).toMatchObject({
      kind: 'failure',
      code: 'PLAN_MISMATCH',
      message: expect.stringContaining(`${path} is`) as string,
    });
  }
  expect(existsSync(elsewhere)).toBe(false);

  // Plans of older releases name a program for each host.
  const [program, trace] = [join(scene.directory, 'program'), join(scene.directory, 'trace')];
  await writeFile(program, `#!/bin/sh\ntouch '${trace}'\n`, { mode: 0o755 });
  const withProgram = withHost(made, h1.name, { toolPath: program });
  const phase = async (goal: string) => (await advance(withProgram, goal))['result'];
  await expect.poll(() => phase('prepare'), PATIENT).toMatchObject({ phase: 'prepared' });
  expect(existsSync(trace)).toBe(false);
  await expect.poll(() => phase('abort'), PATIENT).toMatchObject({ phase: 'aborted' });
});
