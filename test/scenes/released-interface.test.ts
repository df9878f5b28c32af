import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { CommanderError, type Command } from 'commander';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { beforeAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../src/cli/command-line.ts';
import { acceptFormerArguments } from '../../src/cli/former-arguments.ts';
import { FORMER_CODES } from '../../src/formats/earlier-releases/former-names.ts';
import { listDocumented, listSharedFormats } from '../../tools/release/list-interface.ts';
import { recordedReleases } from '../../tools/release/recorded-releases.ts';
import { namesIn, sectionsFor, useCluster, type Used } from '../../tools/release/use-cluster.ts';
import { logSettings, useLog } from '../../tools/release/use-log.ts';
import { openScene } from '../cluster/restore-scene.ts';
import { MOUNTED } from '../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

// A program that was written against a release keeps working. If a test here fails, keep the old name
// working (src/formats/earlier-releases/former-names.ts). Never edit the recorded files.

const ROOT = join(import.meta.dirname, '..', '..');
const RELEASES = recordedReleases();

/** The agent no longer runs etcd's restore tool, so these have nothing to report. */
const ABOUT_THE_TOOL = /\btool(Path|Version)?$|\.lacking$/;

/** Whether the command line knows these words. No command runs. */
async function isAccepted(words: string): Promise<boolean> {
  const terminal = { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() };
  const program = buildProgram({ terminal, release: '' }, () => Promise.resolve());
  const args = acceptFormerArguments(program, words.split(' '), () => undefined);
  // A missing option would hide an unknown one.
  const relax = (command: Command): void => {
    for (const option of command.options) option.makeOptionMandatory(false);
    command.commands.forEach(relax);
  };
  relax(program);
  try {
    await program.parseAsync(args, { from: 'user' });
    return true;
  } catch (error) {
    return !(error instanceof CommanderError && /unknown|excess/.test(error.code));
  }
}

function missingIn(today: readonly string[] = [], released: readonly string[]): string[] {
  expect(released.length).toBeGreaterThan(0);
  return released.filter((name) => !today.includes(name));
}

let outputs: Used['outputs'];

beforeAll(async () => {
  const encryptTo = [await identityToRecipient(await generateX25519Identity())];
  outputs = { ...(await outputsOfCluster(encryptTo)), ...(await outputsOfLog(encryptTo)) };
}, 240_000);

async function outputsOfLog(encryptTo: string[]): Promise<Used['outputs']> {
  await using scratch = await temporaryDirectory(MOUNTED);
  const path = join(scratch.path, 'store');
  const snapshots = { ...(await logSettings(scratch.path)), offsite: { directory: { path }, encryptTo } };
  await using scene = await openScene({ hosts: 1, overrides: () => ({ snapshots }) });
  return await useLog(scene.lab, path);
}

/** With the oldest names, so that they are typed, too. */
async function outputsOfCluster(encryptTo: string[]): Promise<Used['outputs']> {
  const names = { ...namesIn(RELEASES[0]?.commands ?? []), hasOffsite: true };
  await using store = await temporaryDirectory(MOUNTED);
  const { snapshots, ...sections } = sectionsFor(names);
  const offsite = { directory: { path: store.path }, encryptTo };
  await using scene = await openScene({
    hosts: 3,
    overrides: () => ({ ...sections, snapshots: { ...snapshots, offsite } }),
  });
  return (await useCluster(scene.lab, names)).outputs;
}

test('both builds of 0.1.0, and 0.2.0, are recorded', () => {
  expect(RELEASES.slice(0, 4).map(({ commit }) => commit)).toEqual([
    'd7b1167',
    'dcf06fc',
    '9e1c9d9',
    '4ed57ab',
  ]);
});

test('an unknown command or option is noticed', async () => {
  for (const words of ['snapshots', 'snapshot saved', 'restore plan --unknown', 'snapshot pin --unknown'])
    expect(await isAccepted(words)).toBe(false);
});

describe.each(RELEASES)('what $commit offered still exists', (release) => {
  test('commands and options', async () => {
    const accepted: string[] = [];
    for (const words of release.commands) if (await isAccepted(words)) accepted.push(words);
    expect(missingIn(accepted, release.commands)).toEqual([]);
  });

  // Another test compares the reference pages with the source.
  test('configuration keys, metrics, and error codes with their exit status', async () => {
    const today = await listDocumented(ROOT);
    const withoutSuccessor = FORMER_CODES.flatMap((code) => ('why' in code ? [code.former] : []));
    const codes = release.errorCodes.filter((code) => !withoutSuccessor.includes(code.split(' ')[0] ?? ''));
    expect(missingIn(today.configKeys, release.configKeys)).toEqual([]);
    expect(missingIn(today.metrics, release.metrics)).toEqual([]);
    expect(missingIn(today.errorCodes, codes)).toEqual([]);
  });

  test.each(Object.entries(release.outputs))('the output %s', (name, released) => {
    expect(missingIn(outputs[name], released).filter((field) => !ABOUT_THE_TOOL.test(field))).toEqual([]);
  });
});

test.each(RELEASES.slice(1))(
  'messages and off-site files keep the shape that $commit reads',
  async (release) => {
    const previous = release.shared;
    const today = await listSharedFormats(ROOT);
    if (previous === undefined || today === undefined) throw new Error('the shared formats are unknown');
    const added = missingIn(previous.fields, today.fields);
    const isRefused = (field: string): boolean => previous.closed.includes(field.replace(/\.[^.]*$/, ''));

    expect(missingIn(today.fields, previous.fields)).toEqual([]);
    // dcf06fc is told to upgrade before it gets a manifest or a plan, which have these fields.
    const needsUpgrade = (field: string): boolean =>
      release.commit === 'dcf06fc' &&
      /\.(history|imported|fileMembers\[\]|replayCheck|completeUntil|byHand|hosts\[\]\.isStray)$/.test(field);
    expect(added.filter((field) => isRefused(field) && !needsUpgrade(field))).toEqual([]);
    expect(today.protocol).toBeGreaterThanOrEqual(previous.protocol + Math.min(added.length, 1));
  },
);
