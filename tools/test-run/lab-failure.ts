/** Begins the message of the only errors after which the gate repeats a test. */
export const LAB_FAILURE = 'LAB FAILURE';

/** The options of vitest that repeat a test once after such an error. */
export const REPEAT_LAB_FAILURES = ['--retry.count=1', `--retry.condition=^${LAB_FAILURE}`];

/**
 * For a failure of what a test runs on, such as a host that does not boot. Never for a wrong
 * result.
 */
export function labFailure(message: string, cause?: unknown): Error {
  return new Error(`${LAB_FAILURE}: ${message}`, { cause });
}
