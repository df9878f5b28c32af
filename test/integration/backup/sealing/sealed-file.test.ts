import { createHash, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Decrypter } from 'age-encryption';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { readIdentities } from '../../../../src/backup/sealing/read-identities.ts';
import { openSealed, sealFile } from '../../../../src/backup/sealing/sealed-file.ts';
import { createThrottle, setThrottle } from '../../../../src/base/threads/throttle.ts';
import { makeRecipients, toBech32 } from '../../../support/age-recipients.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';

const remoteThread = await bundleRemoteThread();
const options = { signal: new AbortController().signal };

/** Returns a new key of Debian's `age-keygen`. */
async function makeKey(directory: string, name: string) {
  const file = join(directory, name);
  await execa('age-keygen', ['-o', file]);
  const recipient = (await execa('age-keygen', ['-y', file])).stdout;
  return { file, recipient, identities: readIdentities(await readFile(file, 'utf8')) };
}

function factsOf(bytes: Uint8Array) {
  return { sizeBytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') };
}

/** A file that is half random bytes, in its own directory, and the sealed file to make. */
async function prepare(sizeBytes: number) {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const half = randomBytes(Math.ceil(sizeBytes / 2));
  const bytes = Buffer.concat([half, Buffer.alloc(sizeBytes, 'a key and its value, ')]).subarray(
    0,
    sizeBytes,
  );
  const [from, to] = [join(directory.path, 'snapshot.db'), join(directory.path, 'sealed')];
  await writeFile(from, bytes);
  return { directory: directory.path, bytes, from, to, content: factsOf(bytes) };
}

// 64 KiB is a chunk of the age format, and 4 MiB a frame of the compression.
test.each([1, 65_536, 4 << 20, 9_000_000])(
  'age and the usual tools return %i bytes, for each recipient',
  async (sizeBytes) => {
    const { directory, bytes, ...file } = await prepare(sizeBytes);
    const keys = [await makeKey(directory, 'one.key'), await makeKey(directory, 'two.key')];
    const recipients = keys.map(({ recipient }) => recipient);
    const sealed = await sealFile(remoteThread, { ...file, recipients }, options);
    expect(sealed).toEqual({
      ...factsOf(await readFile(file.to)),
      encoding: [expect.stringMatching(/^(zstd|gzip)$/), 'age'],
    });
    for (const key of keys) {
      const command = `age -d -i "$0" "$1" | ${sealed.encoding[0]} -dc`;
      const { stdout } = await execa('bash', ['-o', 'pipefail', '-c', command, key.file, file.to], {
        encoding: 'buffer',
      });
      expect(Buffer.compare(stdout, bytes)).toBe(0);
    }
  },
);

test.each([
  { kind: 'classic', hardware: 'tag', entries: ['p256tag', 'X25519'] },
  { kind: 'hybrid', hardware: 'hybridTag', entries: ['mlkem768p256tag', 'mlkem768x25519'] },
] as const)(
  'a copy for a $kind key and one in hardware opens with the first',
  async ({ kind, hardware, entries }) => {
    const { directory, bytes, ...file } = await prepare(100_000);
    const { recipients: all, identities } = await makeRecipients();
    const recipients = [all[hardware], all[kind], all[kind]];
    const sealed = await sealFile(remoteThread, { ...file, recipients }, options);
    const sealedBytes = await readFile(file.to);
    const [header = ''] = sealedBytes.toString('latin1').split('\n--- ');
    expect(header.match(/(?<=^-> )\S+/gm)).toEqual(entries);

    const decrypter = new Decrypter();
    decrypter.addIdentity(identities[kind]);
    const input = await decrypter.decrypt(sealedBytes);
    const { stdout } = await execa(sealed.encoding[0], ['-dc'], { input, encoding: 'buffer' });
    expect(Buffer.compare(stdout, bytes)).toBe(0);

    const request = { from: file.to, sealed, to: join(directory, 'opened'), content: file.content };
    await expect(openSealed(remoteThread, { ...request, identities: [] }, options)).rejects.toThrow(
      /Only age can use a key in hardware.*snapshot import/,
    );
    await openSealed(remoteThread, { ...request, identities: [identities[kind]] }, options);
    expect(Buffer.compare(await readFile(request.to), bytes)).toBe(0);
  },
);

test('opens a copy whose header is larger than a chunk', async () => {
  const { directory, bytes, ...file } = await prepare(100_000);
  const { recipient, identities } = await makeKey(directory, 'key');
  const others = Array.from({ length: 700 }, () => toBech32('age', randomBytes(32)));
  const sealed = await sealFile(remoteThread, { ...file, recipients: [recipient, ...others] }, options);
  const to = join(directory, 'opened');
  await openSealed(remoteThread, { from: file.to, sealed, to, content: file.content, identities }, options);
  expect(Buffer.compare(await readFile(to), bytes)).toBe(0);
});

test('names the setting if a recipient has the right form, but no usable key', async () => {
  const { from, to, content } = await prepare(1);
  const recipients = [toBech32('age', Buffer.alloc(32))];
  await expect(sealFile(remoteThread, { from, to, content, recipients }, options)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('snapshots.offsite.encryptTo') as string,
  });
});

test('without recipients, only compresses', async () => {
  const { bytes, ...file } = await prepare(5_000_000);
  const { encoding } = await sealFile(remoteThread, { ...file, recipients: [] }, options);
  const { stdout } = await execa(encoding[0], ['-dc'], { inputFile: file.to, encoding: 'buffer' });
  expect([encoding.length, Buffer.compare(stdout, bytes)]).toEqual([1, 0]);
});

test('a throttle that goes off during the work leaves a file that the agent and the usual tools can read', async () => {
  const { directory, bytes, ...file } = await prepare(15_000_000);
  const throttle = createThrottle(true);
  // Called after 8 MiB, which is in the middle of the work.
  const onBytes = (): void => {
    setThrottle(throttle, false);
  };
  const sealed = await sealFile(remoteThread, { ...file, recipients: [], throttle }, { ...options, onBytes });
  const { stdout } = await execa(sealed.encoding[0], ['-dc'], { inputFile: file.to, encoding: 'buffer' });
  expect(Buffer.compare(stdout, bytes)).toBe(0);
  const to = join(directory, 'opened');
  await openSealed(
    remoteThread,
    { from: file.to, sealed, to, content: file.content, identities: [] },
    options,
  );
  expect(Buffer.compare(await readFile(to), bytes)).toBe(0);
});

test('leaves no file of a snapshot that has changed, that is missing, or of a cancelled call', async () => {
  const { directory, ...file } = await prepare(9_000_000);
  const seal = (change: Partial<typeof file>, changedOptions: Parameters<typeof sealFile>[2] = options) =>
    sealFile(remoteThread, { ...file, recipients: [], ...change }, changedOptions);
  const content = { ...file.content, sha256: '0'.repeat(64) };
  await expect(seal({ content })).rejects.toMatchObject({ code: 'SNAPSHOT_HASH_MISMATCH' });
  await expect(seal({ from: `${file.from}.missing` })).rejects.toMatchObject({ code: 'FILE_UNREADABLE' });
  const cancel = new AbortController();
  const onBytes = (): void => {
    expect(existsSync(`${file.to}.partial`)).toBe(true);
    cancel.abort(new Error('cancelled by the test'));
  };
  await expect(seal({}, { signal: cancel.signal, onBytes })).rejects.toThrow('cancelled by the test');
  expect(await readdir(directory)).toEqual(['snapshot.db']);
});

/** Seals a file, and returns a function that opens it after a change. */
async function sealAndOpen({ sizeBytes, encrypted }: { sizeBytes: number; encrypted: boolean }) {
  const { directory, bytes, ...file } = await prepare(sizeBytes);
  const { recipient, identities } = await makeKey(directory, 'key');
  const recipients = encrypted ? [recipient] : [];
  const sealed = await sealFile(remoteThread, { ...file, recipients }, options);
  const sealedBytes = await readFile(file.to);
  const request = { from: file.to, sealed, to: join(directory, 'opened'), content: file.content, identities };
  const open = async (
    changed: Buffer = sealedBytes,
    change: Partial<typeof request> = {},
  ): Promise<Buffer> => {
    await writeFile(file.to, changed);
    // The attacker also changed the manifest.
    await openSealed(
      remoteThread,
      { ...request, sealed: { ...sealed, ...factsOf(changed) }, ...change },
      options,
    );
    return await readFile(request.to);
  };
  return { directory, bytes, sealed, sealedBytes, open };
}

test.each([true, false])('opens its own file (encrypted: %s)', async (encrypted) => {
  for (const sizeBytes of [1, 65_536, 20_000_000]) {
    const { bytes, open } = await sealAndOpen({ sizeBytes, encrypted });
    expect(Buffer.compare(await open(), bytes)).toBe(0);
  }
});

test('refuses each change of an encrypted file, and leaves nothing', async () => {
  const { directory, sealedBytes, open } = await sealAndOpen({ sizeBytes: 5_000_000, encrypted: true });
  const flipped = (index: number): Buffer => {
    const changed = Buffer.from(sealedBytes);
    changed[index] = (changed[index] ?? 0) ^ 1;
    return changed;
  };
  const payloadStart = sealedBytes.indexOf('\n', sealedBytes.indexOf('\n--- ') + 1) + 17;
  const wholeChunks = sealedBytes.subarray(0, payloadStart + 10 * (65_536 + 16));
  for (const [change, problem] of [
    [flipped(0), 'damaged at its start'],
    [flipped(payloadStart - 30), 'damaged at its start'],
    [flipped(payloadStart - 1), 'part 1 was changed'],
    [flipped(payloadStart + 200_000), 'part 4 was changed'],
    [flipped(sealedBytes.length - 1), 'was changed'],
    [sealedBytes.subarray(0, -1), 'was changed or cut off'],
    [wholeChunks, 'its end is missing'],
    [Buffer.concat([sealedBytes, Buffer.from('more')]), 'was changed'],
    [sealedBytes.subarray(0, 10), 'damaged at its start'],
  ] as const) {
    await expect(open(change)).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
      message: expect.stringContaining(problem) as string,
    });
  }
  expect((await readdir(directory)).toSorted()).toEqual(['key', 'sealed', 'snapshot.db']);
});

test('refuses the key of somebody else', async () => {
  const { directory, open } = await sealAndOpen({ sizeBytes: 1000, encrypted: true });
  const { identities } = await makeKey(directory, 'other.key');
  await expect(open(undefined, { identities })).rejects.toMatchObject({ code: 'IDENTITY_REJECTED' });
  await expect(open(undefined, { identities: [] })).rejects.toMatchObject({ code: 'IDENTITY_REJECTED' });
});

test.each([true, false])('refuses other content than expected (encrypted: %s)', async (encrypted) => {
  const { bytes, sealed, sealedBytes, open } = await sealAndOpen({ sizeBytes: 9_000_000, encrypted });
  for (const [content, problem] of [
    [factsOf(bytes.subarray(1)), 'more than the expected 8999999 bytes'],
    [{ ...factsOf(bytes), sha256: '0'.repeat(64) }, 'the content is damaged'],
  ] as const) {
    await expect(open(undefined, { content })).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
      message: expect.stringContaining(problem) as string,
    });
  }
  const sealedByOther = { ...sealed, sha256: '0'.repeat(64) };
  await expect(open(undefined, { sealed: sealedByOther })).rejects.toThrow('the copy is damaged');
  await expect(open(sealedBytes.subarray(1), { sealed })).rejects.toThrow('bytes, expected');
});
