import * as z from 'zod';
import { absolutePath, agentName, HOST, listenAddress, listOrOne, seconds, url } from './fields.ts';

const peer = z
  .strictObject({
    name: agentName().describe('The `agent.name` of the peer.'),
    url: url(String.raw`wss?://${HOST}:\d+`, 'must be wss://host:port, or ws://host:port if TLS is not used')
      .refine((text) => URL.canParse(text), {
        error: 'must have a valid host name or IP address',
        when: ({ issues }) => issues.length === 0,
      })
      .describe(
        "The address of the peer's mesh listener: `wss://host:port`. Without TLS: `ws://host:port`, on loopback only.",
      ),
  })
  .describe('Another agent of the same etcd cluster.');

const tls = z
  .strictObject({
    caFile: absolutePath().describe('The CA certificate for the certificates of all agents, PEM.'),
    certFile: absolutePath().describe(
      "This agent's certificate, PEM. It must be valid for server and client authentication, and `agent.name` must be one of its DNS names.",
    ),
    keyFile: absolutePath().describe('The private key for `certFile`, PEM.'),
  })
  .describe('Mutual TLS between agents, with certificates from your CA.');

export const meshSection = z
  .strictObject({
    listen: listenAddress()
      .prefault('127.0.0.1:7400')
      .describe(
        'The address and port where this agent accepts connections from its peers. Any address other than loopback requires `tls` or the own key of the agent.',
      ),
    peers: listOrOne(z.array(peer).max(31, 'must contain at most 31 peers'))
      .prefault([])
      .describe(
        'All other agents of this etcd cluster. Do not list this agent. Without `peers`, `tls` and `secretFile`, the agent uses its own key and learns its peers: docs/security.md.',
      ),
    formerPeers: listOrOne(z.array(agentName()).max(1000, 'must contain at most 1000 names'))
      .exactOptional()
      .describe(
        'With `tls`: names of former agents whose off-site copies this host trusts. They cannot connect. The agents remember their peers, so you need this only for a name that `lifeboat snapshot list --offsite` asks for.',
      ),
    tls: tls.exactOptional(),
    secretFile: absolutePath()
      .exactOptional()
      .describe(
        'A file with a secret of at least 16 bytes, the same on every agent. Agents without TLS use it to authenticate each other. The secret is never sent over the network.',
      ),
    heartbeatSeconds: seconds()
      .default(5)
      .describe(
        'Interval between heartbeats on a link, in seconds. The agent closes a link after two heartbeats without a reply.',
      ),
    requestTimeoutSeconds: seconds()
      .default(10)
      .describe('Timeout for a short request to a peer, in seconds.'),
  })
  .describe('The network links between the agents.');
