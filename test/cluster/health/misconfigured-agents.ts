import { writeFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import type { OperationView } from '../../../src/formats/recovery/operation-view.ts';
import type { OperationPlan } from '../../../src/formats/recovery/plan.ts';
import type { LabHost, LabOptions } from '../../support/lab-cluster.ts';
import { openHealthyScene, PATIENT, run, type Scene } from '../restore-scene.ts';

export type AgentConfig = Record<string, Record<string, unknown>>;
/** Changes the configuration of one agent. */
export type Change = (config: AgentConfig, host: LabHost) => void;

/** The data directory of etcd. Its parent contains nothing else. */
export function dataDirOf(host: LabHost): string {
  return join(host.dataDir, 'default.etcd');
}

export function startScriptOf(host: LabHost): string {
  return join(host.directory, 'start-etcd');
}

/**
 * Opens a cluster of three whose etcds are started by scripts without arguments. An agent then
 * cannot compare its configuration with the flags of etcd when it starts.
 */
export async function openScriptedScene(
  options: Omit<LabOptions, 'directory' | 'hosts'> = {},
): Promise<Scene> {
  return await openHealthyScene({
    ...options,
    hosts: 3,
    configure: (config, host) => {
      const words = (config['supervisor']?.['command'] as string[]).map((word) =>
        word === host.dataDir ? dataDirOf(host) : word,
      );
      const script = `#!/bin/sh\nexec ${words.map((word) => `'${word}'`).join(' ')} "$@"\n`;
      writeFileSync(startScriptOf(host), script, { mode: 0o755 });
      return {
        ...config,
        supervisor: { kind: 'process', command: [startScriptOf(host)] },
        etcd: { ...config['etcd'], dataDir: dataDirOf(host) },
      };
    },
  });
}

/**
 * Restarts the agents of some hosts with another configuration, while their etcds continue.
 * Disposing restores the old configuration.
 */
export async function misconfigure(
  scene: Scene,
  hosts: readonly LabHost[],
  change: Change,
): Promise<AsyncDisposable> {
  const texts = await Promise.all(hosts.map((host) => readFile(host.configFile, 'utf8')));
  const restart = async (textFor: (text: string, host: LabHost) => string): Promise<void> => {
    await Promise.all(
      hosts.map(async (host, index) => {
        const text = textFor(texts[index] ?? '', host);
        await scene.lab.stopAgent(host, 'SIGKILL');
        await writeFile(host.configFile, text);
        await scene.lab.startAgent(host);
      }),
    );
    await untilConnected(scene);
  };
  await restart((text, host) => {
    const config = parse(text) as AgentConfig;
    change(config, host);
    return stringify(config);
  });
  return { [Symbol.asyncDispose]: () => restart((text) => text) };
}

async function untilConnected({ lab, hosts }: Scene): Promise<void> {
  const isConnected = async (host: LabHost): Promise<boolean> =>
    (await lab.ask(host, 'status', {})).peers.every(({ state }) => state === 'connected');
  for (const host of hosts) await vi.waitUntil(() => isConnected(host), PATIENT);
}

/**
 * Runs the commands of an operator who wants to go back to the newest snapshot, and then back again.
 * Returns the outcome of each: an error code or the last phase.
 */
export async function goBackAndForth(scene: Scene, host: LabHost): Promise<string[]> {
  const restored = await planAndRun(scene, host, 'restore', 'plan', '--discard-current');
  if (restored.phase !== 'finished') {
    const rejoined = await outcomeOf(scene, host, 'member', 'rejoin', '--yes');
    return [restored.phase, typeof rejoined === 'string' ? rejoined : 'rejoined'];
  }
  const undone = await planAndRun(scene, host, 'restore', 'plan', '--undo', restored.operation);
  return [restored.phase, undone.phase];
}

async function planAndRun(
  scene: Scene,
  host: LabHost,
  ...command: string[]
): Promise<Pick<OperationView, 'operation'> & { readonly phase: string }> {
  const plan = await outcomeOf(scene, host, ...command);
  if (typeof plan === 'string') return { operation: '', phase: plan };
  const { view } = await run(scene, host, plan as OperationPlan);
  return view;
}

/** Returns the error code of a command, or its result. */
async function outcomeOf({ lab }: Scene, host: LabHost, ...command: string[]): Promise<unknown> {
  const { stdout } = await lab.cli(host, '-o', 'json', ...command);
  const result = JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as { error?: { code: string } };
  return result.error?.code ?? result;
}

/** Expects that every etcd serves these keys, and that no operation is left open. */
export async function expectAllServe(
  { lab, hosts }: Scene,
  keys: readonly string[],
  ctlFlags: readonly string[][] = [[]],
): Promise<void> {
  const read = async (host: LabHost): Promise<string[]> => {
    const command = ['get', '', '--prefix', '--keys-only'];
    const answers = await Promise.allSettled(ctlFlags.map((flags) => lab.ctl(host, ...flags, ...command)));
    const [text = ''] = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
    return text.split('\n').filter((line) => line !== '');
  };
  for (const host of hosts) {
    await expect.poll(() => read(host), PATIENT).toEqual(expect.arrayContaining([...keys]));
    const { operations } = await lab.ask(host, 'restore.status', {});
    const open = operations.filter(({ phase }) => !['finished', 'aborted', 'rolled-back'].includes(phase));
    expect(open).toEqual([]);
  }
}
