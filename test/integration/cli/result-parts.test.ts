import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { callAgent } from '../../../src/cli/control-client.ts';
import { PARTS_HEADER } from '../../../src/formats/earlier-releases/result-parts.ts';
import { startControlAgent } from '../../support/control-agent.ts';

const { signal } = new AbortController();
const rows = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ id: `c${index}`, message: 'gone' }));
const result = { copies: [], damaged: rows(1001), needUpgrade: rows(201), configuredRecipients: ['age1key'] };
const handlers = { 'snapshot.list-offsite': () => Promise.resolve(result) };

test('a long result reaches the command whole', async () => {
  await using agent = await startControlAgent(handlers);
  const { socketPath } = agent;
  expect(await callAgent({ socketPath, method: 'snapshot.list-offsite', params: {}, signal })).toEqual(
    result,
  );
});

test.each([
  [{ [PARTS_HEADER]: 'yes' }, 6],
  [{}, 1],
])('only a client that accepts parts gets them: with the headers %j, %i lines', async (headers, count) => {
  await using agent = await startControlAgent(handlers);
  const asked = request({
    socketPath: agent.socketPath,
    path: '/v1/snapshot.list-offsite',
    method: 'POST',
    headers,
  });
  const [response] = (await once(asked.end(), 'response')) as [IncomingMessage];
  expect((await text(response)).trim().split('\n')).toHaveLength(count);
});
