import { delimiter, dirname } from 'node:path';
import { execa } from 'execa';
import { etcdBinary } from '../support/etcd/etcd-binaries.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { QUICK_NODE } from '../support/quick-node/quick-node.ts';
import type { Violation } from './checks.ts';
import type { Site } from './site.ts';

/** A run in progress. */
export interface Run {
  readonly site: Site;
  readonly violations: Violation[];
  /** How each restore and each repair ended. */
  readonly ends: string[];
  /** Adds to the transcript. */
  readonly note: (text: string) => void;
}

export interface Typed {
  readonly exitCode: number;
  readonly stdout: string;
  /** With stderr. */
  readonly output: string;
  /** The code of the error, if the command printed one. */
  readonly code: string | undefined;
}

/** Longer than the limits of the product, so that its own error is in the transcript. */
const MAX_COMMAND_MS = 300_000;
/** These lines of progress would be most of a transcript. */
const STEP_OF_HOST = /^[\d:]{8}Z h\d .*\n/gm;

/** Types a command line into a shell on a host. The shell is on no terminal, so a rejoin gets `--yes`. */
export async function type({ site, note }: Run, host: LabHost, command: string): Promise<Typed> {
  note(`${host.name}# ${command}`);
  const shell = `lifeboat() { "$NODE" "$PROGRAM" "$@"; }\n${command.replace('member rejoin', '$& --yes')}`;
  const {
    exitCode = -1,
    stdout,
    all,
    timedOut,
  } = await execa('/bin/sh', ['-c', shell], {
    env: {
      NODE: QUICK_NODE,
      PROGRAM: site.program,
      NO_COLOR: '1',
      AWS_EC2_METADATA_DISABLED: 'true',
      LIFEBOAT_SOCKET: host.socket,
      LIFEBOAT_CONFIG: host.configFile,
      PATH: [dirname(etcdBinary('etcdctl')), process.env['PATH']].join(delimiter),
    },
    all: true,
    stdin: 'ignore',
    reject: false,
    timeout: MAX_COMMAND_MS,
  });
  note(`${all.replaceAll(STEP_OF_HOST, '')}\n(exit status ${exitCode})`.replaceAll(/^/gm, '  | '));
  if (timedOut) throw new Error(`\`${command}\` did not end`);
  return { exitCode, stdout, output: all, code: /^error ([A-Z_]+):/m.exec(all)?.[1] };
}

/** Records a violation of check 3. */
export function notAccepted({ violations }: Run, command: string, { exitCode, output }: Typed): void {
  const reason = /^error .*/m.exec(output)?.[0] ?? `exit status ${exitCode}`;
  violations.push({ check: 3, message: `the recommended \`${command}\` failed: ${reason}` });
}
