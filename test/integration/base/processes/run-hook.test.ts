import { expect, test } from 'vitest';
import { runHook, type HookOutcome } from '../../../../src/base/processes/run-hook.ts';

const NEVER = new AbortController().signal;
/** Long enough for a shell to start and print on a busy machine. */
const TIMEOUT_MS = 2000;

async function run(script: string, signal = NEVER): Promise<HookOutcome> {
  const hook = { command: ['/bin/sh', '-c', script], timeoutMs: TIMEOUT_MS, outputExtendsTimeout: true };
  return await runHook(hook, {}, 'POST_SNAPSHOT_FAILED', signal);
}

test.each(['1', '2'])('a command that prints its progress to file %s can take any time', async (output) => {
  const script = `for part in 1 2 3 4 5 6; do printf '%s%%\\r' $part >&${output}; sleep 0.5; done`;

  const outcome = await run(script);

  expect(outcome).toMatchObject({ ok: true });
  expect(outcome.ok && outcome.durationMs).toBeGreaterThan(TIMEOUT_MS);
});

test('a command without output is stopped, and the error has its last lines', async () => {
  const outcome = await run('echo connecting; exec sleep 600');

  expect(outcome).toMatchObject({
    ok: false,
    error: {
      code: 'POST_SNAPSHOT_FAILED',
      message: expect.stringMatching(/printed nothing for 2000 ms: connecting$/) as string,
    },
  });
});

test('a command can print more than memory should hold, and then fail', async () => {
  const outcome = await run(
    "head -c 20000000 /dev/zero | tr '\\0' x; echo; echo 'no such bucket' >&2; exit 3",
  );

  expect(outcome.ok ? '' : outcome.error.message).toMatch(/ended with exit status 3: x+\nno such bucket$/);
  expect(outcome.ok ? 0 : outcome.error.message.length).toBeLessThan(20_000);
});

test('the end of the agent also ends the command', async () => {
  const stopping = AbortSignal.timeout(200);

  expect(await run('while :; do echo working; sleep 0.1; done', stopping)).toMatchObject({
    ok: false,
    error: { message: expect.stringContaining('was cancelled') as string },
  });
});

test('a missing program is reported', async () => {
  const hook = { command: ['/no/such/program'], timeoutMs: TIMEOUT_MS, outputExtendsTimeout: true };

  expect(await runHook(hook, {}, 'POST_SNAPSHOT_FAILED', NEVER)).toMatchObject({
    ok: false,
    error: { message: 'cannot run /no/such/program (ENOENT)' },
  });
});
