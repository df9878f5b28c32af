import { documentedSteps, type DocumentedStep } from '../documented-commands.ts';
import type { Host } from '../host.ts';
import { joinCommandFor, Operator } from '../set-up-cluster.ts';
import { KIT_PATHS, type Site } from './site.ts';

export interface StoryFacts {
  /** A file in `docs/`. Default: the runbook. */
  readonly page?: string;
  /** The hosts of the prompts on the page. */
  readonly hosts: Readonly<Record<string, readonly Host[]>>;
  /** Placeholders that the operator knows, apart from the kit. */
  readonly known?: Readonly<Record<string, string>>;
  /** etcd has started without data. The page then says to use the `restore run` that was printed. */
  readonly hasEtcdStarted?: boolean;
}

export const SNAPSHOT_ID = /\b\d{8}T\d{6}Z-[\w.-]*\w/;

/** An operator who types a section of a page. */
export class Story {
  readonly operator: Operator;
  readonly #heading: string;
  readonly #facts: StoryFacts;
  readonly #outputs: string[] = [];

  constructor(site: Pick<Site, 'transcript'>, heading: string, facts: StoryFacts) {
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
    const blocks = await this.#readBlocks();
    if (blocks.length !== between.length + 1)
      throw new Error(`"${this.#heading}" has ${blocks.length} blocks of commands`);
    for (const index of blocks.keys()) {
      await this.typeBlock(index);
      await between[index]?.();
    }
    return this.#outputs.at(-1) ?? '';
  }

  /** Types one block of the section. The first has the index 0. Returns the output of its last command. */
  async typeBlock(index: number): Promise<string> {
    const steps = (await this.#readBlocks())[index];
    if (steps === undefined) throw new Error(`"${this.#heading}" has no block ${index}`);
    for (const { role, command } of steps) {
      const hosts = this.#facts.hosts[role];
      if (hosts === undefined) throw new Error(`"${this.#heading}": who is ${role}#?`);
      for (const host of hosts) this.#outputs.push(await this.operator.type(host, this.#fill(command, host)));
    }
    return this.#outputs.at(-1) ?? '';
  }

  async #readBlocks(): Promise<DocumentedStep[][]> {
    return await documentedSteps(this.#facts.page ?? 'runbook.md', this.#heading);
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
    const invitation = this.#outputs.find((output) => /^\s*lifeboat join \S+:\d+/m.test(output)) ?? '';
    const values: Record<string, string | undefined> = {
      ...KIT_PATHS,
      ID: SNAPSHOT_ID.exec(this.#outputs.join('\n'))?.[0],
      ...this.#facts.known,
    };
    return command.replaceAll(/lifeboat join ADDRESS|\b[A-Z_]{2,}\b/g, (placeholder) => {
      const value = placeholder.includes(' ') ? joinCommandFor(host, invitation) : values[placeholder];
      if (value === undefined) throw new Error(`the operator cannot know ${placeholder} in: ${command}`);
      return value;
    });
  }
}
