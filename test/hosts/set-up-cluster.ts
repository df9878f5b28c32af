import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { VERSION } from '../package/package-files.ts';
import { quickPackage } from './agent-on-host.ts';
import { documentedCommands } from './documented-commands.ts';
import type { HostLab } from './host-lab.ts';
import type { HostScene } from './host-scene.ts';
import type { Host, Outcome } from './host.ts';

/** On a slow host, the agent has taken the base of its log before `init` asks for a snapshot. */
export const HAS_SNAPSHOT = /^(Took and verified|There is a verified snapshot:) \d{8}T\d{6}Z-/m;

/** Puts the package where `installPackage` finds it, under its name in docs/install.md. */
export async function offerPackage(lab: HostLab): Promise<void> {
  await copyFile(await quickPackage(), join(lab.packages, `etcd-lifeboat_${VERSION}_amd64.deb`));
}

/** An operator who types what the pages say, and nothing else. */
export class Operator {
  /** How many commands were typed on each host. */
  readonly typed = new Map<string, number>();
  /** Each command with its output. */
  readonly transcript: string[];

  constructor(transcript: string[] = []) {
    this.transcript = transcript;
  }

  /** Types a command as root, and confirms what it asks. A token is not typed, but pasted at its prompt. */
  async try(host: Host, line: string): Promise<Outcome> {
    const tokens = [...(/\blb[\w-]{64}/.exec(line) ?? [])];
    const command = line.replace(tokens.join(), '');
    this.typed.set(host.name, (this.typed.get(host.name) ?? 0) + 1);
    const outcome = await host.type(command, (output) =>
      output.includes('Paste the token') && tokens.length > 0 ? `${tokens.pop() ?? ''}\r` : answerTo(output),
    );
    this.transcript.push(`${host.name}# ${command}\n${outcome.stdout}`);
    return outcome;
  }

  /** `try` for a command that must succeed: its output. */
  async type(host: Host, command: string): Promise<string> {
    const { exitCode, stdout } = await this.try(host, command);
    expect(exitCode, `${host.name}# ${command}\n${stdout}`).toBe(0);
    return stdout;
  }

  async installPackage(host: Host): Promise<void> {
    const [[command = ''] = []] = await documentedCommands('install.md', 'Three hosts');
    await this.type(host, command);
  }

  /** Runs `init` as the page says, with more options. Returns its output. */
  async setUpFirst(host: Host, options = ''): Promise<string> {
    const [[, init = ''] = []] = await documentedCommands('install.md', 'Three hosts');
    return await this.type(host, `${init} ${options}`);
  }

  /** Sets up the agents of all hosts: the first one, then the others with the commands that it printed. */
  async setUpAgents({ lab, hosts }: HostScene): Promise<void> {
    await offerPackage(lab);
    await Promise.all(hosts.map((host) => this.installPackage(host)));
    const [first, ...others] = hosts;
    const output = await this.setUpFirst(first);
    for (const host of others) await this.join(host, output);
  }

  /** Types the command that `init` or `invite` printed for this host. */
  async join(host: Host, output: string, options = ''): Promise<string> {
    return await this.type(host, `${joinCommandFor(host, output)} ${options}`);
  }

  /** Checks all hosts, as the page says at the end. Returns the report. */
  async checkAll({ hosts: [first] }: HostScene): Promise<string> {
    const [, , [command = ''] = []] = await documentedCommands('install.md', 'Three hosts');
    return await this.type(first, command);
  }
}

/** Returns the command that `init` or `invite` printed for this host, and then its token. */
export function joinCommandFor(host: Host, output: string): string {
  const printed = [...output.matchAll(/# on (.*)\n\s*(lifeboat join .*)\n\s*token: (\S+)/g)];
  const [, , command, token = ''] =
    printed.find(([, where = '']) => new RegExp(`${host.name}\\b`).test(where)) ??
    printed.find(([, where = '']) => printed.length === 1 || where.startsWith('any')) ??
    [];
  if (command === undefined) throw new Error(`no join command for ${host.name} in:\n${output}`);
  return `${command} ${token}`;
}

/** Confirms a question with `y`, and a restore with the hash that the question shows. */
function answerTo(output: string): string | undefined {
  if (/Yes \/ . No/.test(output)) return 'y';
  const hash = /type the plan hash, ([0-9a-f]+):/.exec(output)?.[1];
  return hash === undefined ? undefined : `${hash}\r`;
}
