import * as z from 'zod';
import { absolutePath, agentName } from './fields.ts';

/** The kernel's limit for the path of a Unix socket, without the closing NUL (unix(7)). */
const SOCKET_PATH_BYTES = 107;

/** `agent`: the name, the directories and the log of this agent. */
export const DEFAULT_STATE_DIR = '/var/lib/etcd-lifeboat';

export const agentSection = z
  .strictObject({
    name: agentName().describe(
      "The name of this agent, unique in the etcd cluster. With TLS, it must be a DNS name in this host's certificate.",
    ),
    stateDir: absolutePath()
      .prefault(DEFAULT_STATE_DIR)
      .describe('The directory for journals, records and, by default, snapshots. Each agent needs its own.'),
    controlSocket: absolutePath()
      .refine((path) => Buffer.byteLength(path) <= SOCKET_PATH_BYTES, {
        error: `must be at most ${SOCKET_PATH_BYTES} bytes: the kernel does not accept longer socket paths`,
      })
      .prefault('/run/etcd-lifeboat/control.sock')
      .describe(
        'The Unix socket for the `lifeboat` command, with mode 0660. Use a directory below /run that belongs to this agent only.',
      ),
    controlSocketGroup: z
      .string()
      .regex(/^[A-Za-z_][A-Za-z0-9_-]*$/, 'must be the name of a group')
      .exactOptional()
      .describe(
        "The group that may use the control socket. Its members can restore the cluster. If unset: the agent's own group.",
      ),
    logLevel: z
      .enum(['debug', 'info', 'warn', 'error'])
      .default('info')
      .describe('The lowest level that is logged.'),
    logFormat: z
      .enum(['json'])
      .default('json')
      .describe('The log format: one JSON object per line, on stderr.'),
  })
  .describe('The name, the directories and the log of this agent.');
