import type { ControlResult } from '../../formats/control.ts';
import type { HostRelease } from '../../formats/host-release.ts';
import { commandText, commandTexts, parseCommand, type NextCommand } from '../../formats/next-command.ts';
import { commandsAfterRelease } from '../../health/advice/commands-after-restore.ts';
import { HostReleases } from '../../recovery/release/release-host.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** Handles `lifeboat restore release`. */
export function releaseHandler(parts: AgentParts): Pick<ControlHandlers, 'restore.release'> {
  const { config } = parts;
  const { name: agent } = config.agent;
  const releases = new HostReleases({ ...parts, agent, directories: config.etcd });
  return {
    'restore.release': async ({ confirmed, ...request }, { signal }): Promise<Result> => {
      if (confirmed === undefined) {
        const planned = await releases.plan(request, signal);
        return { ...planned, next: otherCommands(parts, planned.release) };
      }
      const released = await releases.run({ ...request, confirmed });
      return { ...released, next: commandTexts(nextCommands(released.release)) };
    },
  };
}

function nextCommands({ operation, kind, data, left }: HostRelease): NextCommand[] {
  const missing = data.holds === 'none' ? data.path : undefined;
  return commandsAfterRelease(operation, { isDone: true, missing, left: kind === 'hold' ? [] : left });
}

type Result = ControlResult<'restore.release'>;

function viewOf({ operations }: AgentParts, { operation }: HostRelease) {
  return operations.views().find((view) => view.operation === operation);
}

/** Returns the commands that can end the operation on all hosts. */
function otherCommands(parts: AgentParts, release: HostRelease): string[] {
  if (release.kind === 'rejoin')
    return [commandText({ name: 'member rejoin', note: 'continues the rejoin' })];
  const next = viewOf(parts, release)?.next ?? [];
  return next.filter((command) => !isPlainRelease(parseCommand(command)));
}

function isPlainRelease(command: NextCommand | undefined): boolean {
  return command?.name === 'restore release' && command.movesBack === undefined;
}
