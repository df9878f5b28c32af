import * as z from 'zod';
import { parseCron } from '../../../base/time/cron-expression.ts';

const cron = z.string().superRefine((expression, context) => {
  const times = parseCron(expression);
  if ('problem' in times) context.addIssue({ code: 'custom', message: times.problem });
});

function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone: name });
    return true;
  } catch {
    return false;
  }
}

interface JitterOptions {
  readonly jitterSeconds: number;
  /** The reason for the jitter. Completes the description of the key. */
  readonly jitterReason: string;
}

/** Returns the keys that all schedules share. */
// eslint-disable-next-line @typescript-eslint/explicit-module-boundary-types -- the schema says more than a name could
export function scheduleKeys({ jitterSeconds, jitterReason }: JitterOptions) {
  return {
    cron: cron.describe(
      'A cron expression as in crontab(5): minute, hour, day of month, month, day of week, or a nickname such as `@hourly`. If neither day starts with `*`, a run is due on both. An optional field before the five is seconds. Quote the expression, because `*` and `@` are special in YAML.',
    ),
    timeZone: z
      .string()
      .refine(isTimeZone, 'must be an IANA time zone, for example UTC or Europe/Berlin')
      .default('UTC')
      .describe(
        'The time zone for `cron`. A run in the hour that summer time skips happens at the change. In the hour that it repeats, a run happens twice only if the minute or the hour starts with `*`.',
      ),
    jitterSeconds: z
      .int('must be a whole number of seconds')
      .min(0, 'must not be negative')
      .max(3600, 'must be at most 3600')
      .default(jitterSeconds)
      .describe(`Maximum random delay before each run, in seconds. ${jitterReason}`),
    catchUp: z
      .boolean()
      .default(true)
      .describe('If a run was missed while the agent was stopped, run once when the agent starts.'),
  };
}
