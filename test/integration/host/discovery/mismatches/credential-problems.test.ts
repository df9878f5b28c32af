import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { settingsOf } from '../../../../../src/host/discovery/launch/etcd-settings.ts';
import { findCredentialProblems } from '../../../../../src/host/discovery/mismatches/credential-problems.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
const at = (name: string): string => join(directory.path, name);

/** `old` and `renewed` are the same intermediate CA. Only `old` expires within two days. */
beforeAll(async () => {
  directory = await temporaryDirectory();
  const openssl = (line: string) => execa('openssl', line.split(' '), { cwd: directory.path });
  await writeFile(at('ext'), '[ca]\nbasicConstraints=CA:TRUE\n[leaf]\nsubjectAltName=IP:127.0.0.1\n');
  for (const name of ['root', 'middle', 'leaf'])
    await openssl(
      `req -new -subj /CN=${name} -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.csr`,
    );
  const sign = (line: string) => openssl(`x509 -req -extfile ext -set_serial 1 ${line}`);
  await sign('-in root.csr -signkey root.key -extensions ca -days 9 -out root');
  await sign('-in middle.csr -CA root -CAkey root.key -extensions ca -days 1 -out old');
  await sign('-in middle.csr -CA root -CAkey root.key -extensions ca -days 9 -out renewed');
  await sign('-in leaf.csr -CA renewed -CAkey middle.key -extensions leaf -days 9 -out leaf');
  for (const bundle of ['leaf+old', 'leaf+renewed', 'leaf+old+renewed', 'old+root', 'renewed+root'])
    await writeFile(at(bundle), await Promise.all(bundle.split('+').map((name) => readFile(at(name)))));
});
afterAll(() => directory[Symbol.asyncDispose]());

const GOOD = { 'cert-file': 'leaf+renewed', 'key-file': 'leaf.key', 'trusted-ca-file': 'root' };

/** `agent-…` are the files of the agent. The others are flags of etcd. */
async function problemsWith(changes: Readonly<Record<string, string>>, contained = false): Promise<string> {
  const fileOf = (prefix: string, name: keyof typeof GOOD): string => changes[prefix + name] ?? GOOD[name];
  const flags = ['', 'peer-'].flatMap((prefix) =>
    (['cert-file', 'key-file', 'trusted-ca-file'] as const).map(
      (name) => `--${prefix}${name}=${fileOf(prefix, name)}`,
    ),
  );
  const launch = { argv: ['etcd', ...flags], environment: {}, workingDirectory: directory.path };
  const tls = {
    certFile: at(fileOf('agent-', 'cert-file')),
    keyFile: at(fileOf('agent-', 'key-file')),
    caFile: at(fileOf('agent-', 'trusted-ca-file')),
  };
  const problems = await findCredentialProblems({
    agent: { endpoint: 'https://127.0.0.1:1', requestTimeoutMs: 1000, tls },
    etcd: { launch, settings: settingsOf(launch), contained },
    hasTlsPeers: true,
    nowMs: systemClock.now() + 2 * 86_400_000,
  });
  return problems.join('\n').replaceAll(`${directory.path}/`, '');
}

test.each<Record<string, string>>([
  {},
  { 'agent-cert-file': 'leaf', 'agent-trusted-ca-file': 'renewed+root' },
  { 'agent-cert-file': 'leaf+old+renewed' },
  { 'cert-file': 'leaf+old', 'agent-trusted-ca-file': 'renewed+root' },
  { 'peer-cert-file': 'leaf+old', 'peer-trusted-ca-file': 'renewed+root' },
  { 'cert-file': '/run/credentials/etcd.service/absent' },
])('%j can work', async (changes) => {
  expect(await problemsWith(changes)).toBe('');
});

test.each<[Record<string, string>, string]>([
  [{ 'agent-cert-file': 'leaf' }, 'no CA in root has signed the certificate leaf'],
  [{ 'agent-cert-file': 'leaf', 'agent-trusted-ca-file': 'old+root' }, 'in old+root expired'],
  [{ 'agent-cert-file': 'leaf+old' }, 'the CA certificate in leaf+old expired'],
  [{ 'cert-file': 'leaf+old' }, 'the CA certificate in leaf+old expired'],
  [{ 'peer-cert-file': 'leaf+old' }, 'the CA certificate in leaf+old expired'],
  [{ 'cert-file': 'absent' }, 'absent does not exist, and etcd needs it for --cert-file'],
  [{ 'peer-key-file': 'absent' }, 'absent does not exist, and etcd needs it for --peer-key-file'],
  [{ 'key-file': 'root.key' }, 'the key root.key does not belong to the certificate leaf+renewed'],
  [{ 'peer-key-file': 'root.key' }, 'the key root.key does not belong'],
  [{ 'agent-key-file': 'root.key' }, 'cannot use the TLS files'],
])('%j fails: %s', async (changes, problem) => {
  expect(await problemsWith(changes)).toContain(problem);
});

test('the files of an etcd in a container are not looked for on the host', async () => {
  expect(await problemsWith({ 'cert-file': 'absent' }, true)).toBe('');
});
