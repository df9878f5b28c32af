import { shellWord } from '../../../base/text/shell-word.ts';
import { fail, ok, skipped, warn, type Check } from './check.ts';

/** The state directory, as the current user finds it. */
export interface StateFacts {
  readonly path: string;
  /** Why the directory cannot be read, written or synced. */
  readonly problem?: string;
  readonly missing?: boolean;
  readonly mode?: number;
  readonly owner?: string;
}

/** Checks that the agent can write its journal, and that other users cannot read the state directory. */
export function checkState(facts: StateFacts, by: 'agent' | 'command', user: string): Check {
  const id = 'agent.state';
  const { path, problem, mode = 0o700, owner = '' } = facts;
  if (facts.missing === true) {
    const found = `the state directory ${path} is missing`;
    if (by === 'command') return skipped(id, `${found}: the agent or its unit creates it`);
    return fail(
      id,
      `${found}, although the agent is running`,
      'Check the disk, then restart the agent: `systemctl restart lifeboat.service`.',
    );
  }
  if (problem !== undefined && by === 'command') {
    return skipped(id, `user ${user} cannot use the agent's state directory ${path}: ${problem}`);
  }
  if (problem !== undefined) {
    return fail(
      id,
      `the agent cannot write to ${path}: ${problem}. Snapshots and restores need it`,
      `Check free space and permissions: \`df ${shellWord(path)}\`, \`ls -ld ${shellWord(path)}\`.`,
    );
  }
  const found = `${path}: ${owner}, mode ${(mode & 0o7777).toString(8).padStart(4, '0')}`;
  if ((mode & 0o077) !== 0) {
    return warn(
      id,
      `${found}. Other users can read it, and its snapshots contain all secrets in etcd`,
      `Run \`chmod 700 ${shellWord(path)}\`.`,
    );
  }
  return ok(id, `${found}, writable`);
}

/** Checks that the group for the control socket exists, and that the agent may assign the socket to it. */
export function checkSocketGroup(group: {
  readonly name: string | undefined;
  readonly id: number | undefined;
  readonly isOurs: boolean;
  readonly by: 'agent' | 'command';
}): Check {
  const id = 'agent.socket';
  const { name } = group;
  if (name === undefined) return ok(id, "the agent's own group may use the control socket");
  if (group.id === undefined) {
    return fail(
      id,
      `group ${name} (\`agent.controlSocketGroup\`) does not exist`,
      `Run \`groupadd --system ${name}\`, or correct \`agent.controlSocketGroup\`.`,
    );
  }
  if (!group.isOurs && group.by === 'agent') {
    return fail(
      id,
      `the agent's user is not in group ${name}, so the agent cannot assign the control socket to this group`,
      `Run \`systemctl edit lifeboat.service\` and add \`SupplementaryGroups=${name}\` under [Service].`,
    );
  }
  return ok(id, `group ${name} may use the control socket`);
}

/** Checks the configuration file, and whether it changed after the agent read it. */
export function checkConfig(facts: {
  readonly path: string;
  readonly problem: string | undefined;
  readonly mode: number | undefined;
  readonly changedAtMs: number | undefined;
  readonly readAtMs: number | undefined;
  /** The unit whose main process the agent is, or else its process ID. */
  readonly runsAs: string | number;
}): Check {
  const id = 'agent.config';
  const { path, problem, mode = 0, changedAtMs, readAtMs, runsAs } = facts;
  if (problem !== undefined) {
    return fail(
      id,
      problem,
      `Correct the file, then check it: \`lifeboat config check --config ${shellWord(path)}\`.`,
    );
  }
  if ((mode & 0o022) !== 0) {
    return fail(
      id,
      `users other than the owner can write to ${path}, which contains commands that the agent runs`,
      `Run \`chmod go-w ${shellWord(path)}\`.`,
    );
  }
  if (readAtMs !== undefined && changedAtMs !== undefined && changedAtMs > readAtMs) {
    return warn(
      id,
      `${path} has changed, and the agent still uses the old settings`,
      typeof runsAs === 'number'
        ? `Run \`kill -HUP ${runsAs}\`. etcd keeps running. If the warning stays, the log of the agent names the reason.`
        : `Run \`systemctl reload ${shellWord(runsAs)}\`. etcd keeps running. If the warning stays, the log names the reason: \`journalctl -u ${shellWord(runsAs)} -n 20\`.`,
    );
  }
  return ok(id, `${path} is valid`);
}
