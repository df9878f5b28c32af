import { AgentError } from '../../base/errors/agent-error.ts';

/** The options of `lifeboat install`. */
export interface InstallInput {
  /** Absolute path. Units and the polkit rule always go to /etc, where systemd and polkit read them. */
  readonly prefix: string;
  /** The unit of etcd. It gets the drop-in that prevents a start during a restore. */
  readonly unit: string;
  /** The user that the agent runs as. Must be the user of etcd. */
  readonly user: string;
}

// The agent cannot read these (ProtectHome=, PrivateTmp=), or they are lost at a reboot.
const HIDDEN = ['/home', '/root', '/run', '/tmp', '/var/tmp', '/dev', '/proc', '/sys'];

/** @throws {AgentError} `USAGE` if an option is invalid, or if the prefix belongs to the system or the .deb. */
export function checkInput({ prefix, unit, user }: InstallInput): void {
  // The prefix is written to unit files and a shell script. The allowed characters need no quoting there.
  if (!/^(\/[A-Za-z0-9._+-]+)+$/.test(prefix) || prefix.split('/').includes('..')) {
    throw new AgentError(
      'USAGE',
      `invalid --prefix ${prefix}: use an absolute path with letters, digits and . _ + -`,
    );
  }
  const hidden = HIDDEN.find((directory) => prefix === directory || prefix.startsWith(`${directory}/`));
  if (hidden !== undefined) {
    throw new AgentError(
      'USAGE',
      `invalid --prefix ${prefix}: the agent cannot use files in ${hidden}. Use /usr/local or a directory in /opt`,
    );
  }
  if (prefix === '/usr')
    throw new AgentError(
      'USAGE',
      'invalid --prefix /usr: this path belongs to the .deb. Use /usr/local or a directory in /opt',
    );
  if (!/^[A-Za-z0-9:_.\\@-]{1,200}\.service$/.test(unit)) {
    throw new AgentError(
      'USAGE',
      `invalid --unit ${unit}: use the name of a service, for example etcd.service`,
    );
  }
  if (!/^[a-z_][a-z0-9_-]{0,31}$/.test(user)) {
    throw new AgentError('USAGE', `invalid --user ${user}: use the name of a user, for example etcd`);
  }
}
