import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { VERSION } from '../package/package-files.ts';
import { builtPackage } from './agent-on-host.ts';
import { documentedCommands } from './documented-commands.ts';
import type { HostScene } from './host-scene.ts';
import type { Host } from './host.ts';

/** An operator who types what docs/install.md says, and nothing else. */
export class Operator {
  /** How many commands were typed on each host. */
  readonly typed = new Map<string, number>();

  /** Types a command as root, and confirms what it asks. The command must succeed. */
  async type(host: Host, command: string): Promise<string> {
    this.typed.set(host.name, (this.typed.get(host.name) ?? 0) + 1);
    const { exitCode, stdout } = await host.type(command, answerTo);
    expect(exitCode, `${host.name}# ${command}\n${stdout}`).toBe(0);
    return stdout;
  }

  /** Sets up the agents of all hosts: the first one, then the others with the commands that it printed. */
  async setUpAgents({ lab, hosts }: HostScene): Promise<void> {
    const [onFirst = [], onOthers = []] = await documentedCommands('install.md', 'Three hosts');
    await copyFile(builtPackage(), join(lab.packages, `etcd-lifeboat_${VERSION}_amd64.deb`));
    const [first, ...others] = hosts;
    let output = '';
    for (const command of onFirst) output = await this.type(first, inPackages(command));
    const joinCommands = [...output.matchAll(/^\s*(lifeboat join \S+ \S+)/gm)].map(([, line = '']) => line);
    expect(joinCommands).toHaveLength(others.length);
    for (const [index, host] of others.entries()) {
      for (const command of onOthers) {
        const isJoin = command.startsWith('lifeboat join ');
        await this.type(host, isJoin ? (joinCommands[index] ?? '') : inPackages(command));
      }
    }
  }

  /** Checks all hosts, as the page says at the end. Returns the report. */
  async checkAll({ hosts: [first] }: HostScene): Promise<string> {
    const [, , [command = ''] = []] = await documentedCommands('install.md', 'Three hosts');
    return await this.type(first, command);
  }
}

/** The page names a file in the working directory. */
function inPackages(command: string): string {
  return `cd /srv/packages && ${command}`;
}

/** Confirms a question with `y`, and a restore with the hash that the question shows. */
function answerTo(output: string): string | undefined {
  if (/\?\s[^]*Yes[^]*No/.test(output)) return 'y';
  const hash = /type the plan hash, ([0-9a-f]+):/.exec(output)?.[1];
  return hash === undefined ? undefined : `${hash}\r`;
}
