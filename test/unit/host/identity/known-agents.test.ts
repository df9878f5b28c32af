import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  formatAgents,
  mergeAgents,
  parseAgents,
  updateAgent,
  type KnownAgent,
} from '../../../../src/host/identity/known-agents.ts';
import { makeCertificate } from '../../../../src/host/identity/make-certificate.ts';

async function certificateFor(name: string): Promise<string> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = createPrivateKey(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  return await makeCertificate(name, { privateKey: key, publicKey: createPublicKey(key) });
}

async function agent(name: string, changes: Partial<KnownAgent> = {}): Promise<KnownAgent> {
  const certificates = [await certificateFor(name)] as const;
  return { name, url: `wss://${name}:7400`, version: 1, certificates, ...changes };
}

test('a certificate has one name, cannot sign others, and does not expire', async () => {
  const certificate = new X509Certificate(await certificateFor('h1.example.org'));
  expect(certificate.subjectAltName).toBe('DNS:h1.example.org');
  expect(certificate.ca).toBe(false);
  expect(certificate.checkIssued(certificate)).toBe(false);
  expect(certificate.validTo).toBe('Dec 31 23:59:59 9999 GMT');
  expect(certificate.verify(certificate.publicKey)).toBe(true);
});

test('the list survives formatting, and nothing else is accepted', async () => {
  const { url: _, ...lost } = await agent('h3', { version: 4 });
  const agents = [await agent('h1'), await agent('h2', { url: 'wss://[fd00::2]:7400' }), lost];
  const text = formatAgents(agents);
  expect(parseAgents(text)).toEqual(agents);
  expect(parseAgents('')).toEqual([]);
  for (const damaged of [
    `${text} `,
    text.slice(0, -10),
    text.replace('agent h1 ', 'agent h2 '),
    text.replace('agent h1 ', 'agent H1 '),
    text.replace('wss://h1', 'ws://h1'),
    text.replace('wss://h1:7400', 'wss://h1:7400/x'),
    text.replace('wss://h1:7400', 'wss://h1:99999'),
    text + text,
    `\n${text}`,
  ]) {
    expect(() => parseAgents(damaged)).toThrow();
  }
});

test('an entry with a higher version wins on every host, and keeps the former certificates', async () => {
  const [h1, h2, h3] = [await agent('h1'), await agent('h2'), await agent('h3')];
  const known = [h1, h2];
  const replaced = updateAgent(known, {
    name: 'h2',
    url: h2.url ?? '',
    certificate: await certificateFor('h2'),
  });
  expect(replaced[1]).toMatchObject({ version: 2, certificates: [expect.any(String), h2.certificates[0]] });

  const merged = mergeAgents([...known, h3], replaced, 'h1');
  expect(merged).toMatchObject({ isChanged: true, refused: [] });
  expect(merged.agents).toEqual([h1, replaced[1], h3]);
  expect(mergeAgents(merged.agents, known, 'h1')).toMatchObject({ isChanged: false, refused: [] });
  expect(mergeAgents(replaced, [...known, h3], 'h1').agents).toEqual(merged.agents);
});

test('another key with the same version, or for this host, is refused', async () => {
  const [h1, h2, other1, other2] = [
    await agent('h1'),
    await agent('h2'),
    await agent('h1', { version: 9 }),
    await agent('h2'),
  ];
  expect(mergeAgents([h1, h2], [other1, other2], 'h1')).toEqual({
    agents: [h1, h2],
    isChanged: false,
    refused: ['h1', 'h2'],
  });
});

test('a repeated update changes nothing', async () => {
  const known = [await agent('h1')];
  const [{ name, url = '', certificates }] = known as [KnownAgent];
  expect(updateAgent(known, { name, url, certificate: certificates[0] })).toBe(known);
});

test('a peer cannot use up the versions, which an operator needs for the next change', async () => {
  const known = [await agent('h1'), await agent('h2')];
  const offered = [await agent('h2', { version: 999_999_999 }), await agent('h3', { version: 999_999_999 })];
  expect(mergeAgents(known, offered, 'h1')).toEqual({
    agents: known,
    isChanged: false,
    refused: ['h2', 'h3'],
  });
});
