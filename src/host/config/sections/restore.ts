import * as z from 'zod';
import { command, seconds } from './fields.ts';

const HOOK_ENVIRONMENT =
  'Its environment contains LIFEBOAT_OPERATION, _PHASE, _OUTCOME, _FAILURE_CODE, _FAILURE_MESSAGE and more (see docs/operations.md).';

function hook(descriptions: { readonly command: string; readonly section: string }) {
  return z
    .strictObject({
      command: command().describe(`${descriptions.command} ${HOOK_ENVIRONMENT}`),
      timeoutSeconds: seconds().default(60).describe('Timeout for the command, in seconds.'),
    })
    .describe(descriptions.section);
}

const preStop = hook({
  command: 'The program and its arguments. The agent runs it on this host while etcd still serves.',
  section:
    'A command that runs before a restore stops etcd, for example to drain clients. If it fails, the restore is aborted.',
});
const postRestore = hook({
  command: 'The program and its arguments. The agent can run it again after a crash.',
  section:
    'A command that runs after each successful restore, for example to restart clients. A failure is reported and does not change the restore.',
});
const onFailure = hook({
  command:
    'The program and its arguments. The agent runs it once for each outcome `aborted`, `rolled-back` or `stuck` on this host. It can run it again after a crash.',
  section:
    'A command that runs after each failed restore, for example to send an alert. A failure is reported and does not change the restore.',
});

export const restoreSection = z
  .strictObject({
    prepareStallSeconds: seconds()
      .default(120)
      .describe('The test restore before a restore fails if it makes no progress for this many seconds.'),
    gateTimeoutSeconds: seconds()
      .default(180)
      .describe(
        'The restore is rolled back if the new cluster does not pass its checks, and makes no progress for this many seconds. An etcd that loads a large database makes progress, for at most ten times as long.',
      ),
    peerGraceSeconds: seconds()
      .default(30)
      .describe('Time after which a restore reports an unreachable participant, in seconds.'),
    takeoverAfterSeconds: z
      .int()
      .min(0)
      .max(86_400)
      .default(120)
      .describe(
        'If the coordinator of a restore is unreachable for this many seconds, another host takes over the restore. 0 disables this. Then use `lifeboat restore takeover`.',
      ),
    keepSetAsideDays: z
      .int()
      .min(0)
      .max(36_500)
      .default(14)
      .describe(
        'Age, in days, at which `lifeboat restore clean` removes data that restores set aside. The agent never removes this data on its own.',
      ),
    preStop: preStop.exactOptional(),
    postRestore: postRestore.exactOptional(),
    onFailure: onFailure.exactOptional(),
  })
  .describe('Settings for restores on this host.');
