import { documentedSteps } from '../documented-commands.ts';
import type { Host } from '../host.ts';
import { joinCommandFor, Operator } from '../set-up-cluster.ts';
import { KIT_PATHS, type Site } from './site.ts';

interface StoryFacts {
  /** The hosts of the prompts on the page. */
  readonly hosts: Readonly<Record<string, readonly Host[]>>;
  /** Placeholders that the operator knows, apart from the kit. */
  readonly known?: Readonly<Record<string, string>>;
  /** etcd has started without data. The page then says to use the `restore run` that was printed. */
  readonly hasEtcdStarted?: boolean;
}

const SNAPSHOT_ID = /\b\d{8}T\d{6}Z-[\w.-]*\w/;

/** An operator who types a section of docs/runbook.md. */
export class Story {
  readonly operator: Operator;
  readonly #heading: string;
  readonly #facts: StoryFacts;
  readonly #outputs: string[] = [];

  constructor(site: Site, heading: string, facts: StoryFacts) {
    this.operator = new Operator(site.transcript);
    this.#heading = heading;
    this.#facts = facts;
  }

  /**
   * Types all blocks of the section. Returns the output of the last command.
   *
   * @param between - For each gap between two blocks, what happens there.
   */
  async type(...between: (() => Promise<unknown>)[]): Promise<string> {
    const blocks = await documentedSteps('runbook.md', this.#heading);
    if (blocks.length !== between.length + 1)
      throw new Error(`"${this.#heading}" has ${blocks.length} blocks of commands`);
    for (const [index, steps] of blocks.entries()) {
      for (const { role, command } of steps) {
        const hosts = this.#facts.hosts[role];
        if (hosts === undefined) throw new Error(`"${this.#heading}": who is ${role}#?`);
        for (const host of hosts)
          this.#outputs.push(await this.operator.type(host, this.#fill(command, host)));
      }
      await between[index]?.();
    }
    return this.#outputs.at(-1) ?? '';
  }

  /** How many commands were typed on these hosts together. */
  typedOn(...hosts: readonly Host[]): number {
    return hosts.reduce((sum, { name }) => sum + (this.operator.typed.get(name) ?? 0), 0);
  }

  #fill(command: string, host: Host): string {
    if (command === 'lifeboat restore run' && this.#facts.hasEtcdStarted === true)
      return (
        this.#outputs
          .join('\n')
          .match(/(?<=^ +)lifeboat restore run.*/gm)
          ?.at(-1) ?? command
      );
    const [first = ''] = this.#outputs;
    const values: Record<string, string | undefined> = {
      ...KIT_PATHS,
      ID: SNAPSHOT_ID.exec(first)?.[0],
      ...this.#facts.known,
    };
    return command.replaceAll(/lifeboat join ADDRESS TOKEN|\b[A-Z_]{2,}\b/g, (placeholder) => {
      const value = placeholder.includes(' ') ? joinCommandFor(host, first) : values[placeholder];
      if (value === undefined) throw new Error(`the operator cannot know ${placeholder} in: ${command}`);
      return value;
    });
  }
}
