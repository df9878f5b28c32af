import * as z from 'zod';
import { agentName, isoTime, sha256Hex } from '../fields/identifiers.ts';
import { portableOffsite } from './portable-offsite.ts';

/** For 32 agents with 8 certificates each. */
export const MAX_LIST_CHARS = 256 * 1024;

/** The body of `POST /v1/join`. The certificate of the new host is that of its TLS connection. */
export const newHostRequest = z.object({
  /** The secret of the token: 128 bits. */
  secret: z
    .string()
    .regex(/^[0-9a-f]{32}$/)
    .max(32),
  name: agentName,
  /** Where the agents reach the new host. */
  url: z.string().max(300),
});
export type NewHostRequest = z.infer<typeof newHostRequest>;

/** All agents of the cluster, as `formatAgents` writes them. */
export const agentList = z.object({ agents: z.string().max(MAX_LIST_CHARS) });

/** What a host gets that has joined. */
const admission = agentList.extend({ offsite: portableOffsite.exactOptional() });
export type Admission = z.infer<typeof admission>;

const refusal = z.object({
  refused: z.string().max(1024),
  /** The agent does not know the key of the host. Release 0.1.0 checks only the token. */
  isKeyChecked: z.boolean().exactOptional(),
});

/** The answer to `POST /v1/join`. */
export const newHostAnswer = z.union([admission, refusal]);
export type NewHostAnswer = z.infer<typeof newHostAnswer>;

export const joinSources = z.array(z.string().min(1).max(255)).min(1).max(16);

/** A permission to join. It has no secret, only the hash of one. */
const invitation = z.object({
  secretSha256: sha256Hex,
  expiresAt: isoTime,
  /** The only agent that may use it. */
  name: agentName.exactOptional(),
  /** Whether it may replace the key of this agent. */
  replacesKey: z.boolean(),
  /** A host with a new name may use it, too, because it takes the place of this agent. */
  orNewHost: z.boolean().exactOptional(),
  /** Host names or IP addresses. The request must come from one of them. */
  from: joinSources.exactOptional(),
  /** SHA-256 of the certificate that used it. The same host may repeat its request. */
  usedBy: sha256Hex.exactOptional(),
  /** How many times the secret was presented. */
  attempts: z.int().nonnegative(),
});
export type Invitation = z.infer<typeof invitation>;
export type Permission = Pick<Invitation, 'name' | 'replacesKey' | 'orNewHost' | 'from'>;

/** `identity/invitations.json` */
export const invitationFile = z.object({
  version: z.literal(1),
  invitations: z.array(invitation).max(256),
});
