import { AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { databaseIn } from '../../../etcd/data-directory/paths.ts';
import type { HostContext } from './host-context.ts';
import type { Step } from './step.ts';
import { start } from './swap.ts';

/** Releases the hold and returns etcd to the state in which the operation found it. */
export function returnToFoundState(context: HostContext): Step[] {
  switch (context.host.found) {
    case 'running':
      return [startBeforeRelease(context), release(context)];
    case 'restarting':
      return [release(context), startAgain(context)];
    case 'stopped':
    case 'absent':
      return [release(context)];
  }
}

/** A kubelet that is down does not keep the operation open: it starts etcd when it finds the manifest. */
export function startBeforeRelease(context: HostContext): Step {
  return { ...start(context), mayFail: ({ details }) => details['isKubeletDown'] === true };
}

/**
 * Starts an etcd that was restarting before the operation. The start may fail, as it did before.
 * The hold must be released first, or the supervisor cannot restart etcd. Does nothing if the data
 * is incomplete.
 */
function startAgain({ supervisor, layout }: HostContext): Step {
  let tried = false;
  return {
    name: 'start-again',
    isDone: () => Promise.resolve(tried),
    run: async (signal) => {
      tried = true;
      if (!(await pathExists(databaseIn(layout.member)))) return;
      try {
        await supervisor.start(signal);
      } catch (error) {
        if (!(error instanceof AgentError) || error.code !== 'ETCD_START_FAILED') throw error;
      }
    },
  };
}

export function release({ supervisor }: HostContext): Step {
  return {
    name: 'release-hold',
    isDone: async () => (await supervisor.heldBy()) === undefined,
    run: (signal) => supervisor.release(signal),
  };
}
