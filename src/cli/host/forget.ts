import { AgentError } from '../../base/errors/agent-error.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { Session } from '../session.ts';
import type { Paint } from '../terminal/colour.ts';
import { confirmChange, type Consequences } from '../terminal/confirm.ts';
import { givenTimeMs } from '../terminal/option-values.ts';
import { formatFields } from '../terminal/table.ts';

export interface ForgetOptions {
  /** `true` if the option has no value. */
  readonly distrust?: string | true;
  readonly formerKeys?: boolean;
  readonly yes?: boolean;
}

type Result = ControlResult<'mesh.distrust'>;

/** The clock of the operator's watch can be ahead. */
const FUTURE_MS = 60_000;

/** `lifeboat member forget` */
export async function forgetAgent(session: Session, name: string, options: ForgetOptions): Promise<number> {
  const { distrust, formerKeys = false, yes } = options;
  const { requestedBy, clock } = session.surroundings;
  if (distrust !== undefined) {
    const after = givenEndOfTrust(distrust, clock.now());
    const consequences = distrustConsequences(formerKeys ? `the former keys of ${name}` : name, after);
    await confirmChange(session, { consequences, question: 'Continue?', yes });
    const request = { name, formerKeys, requestedBy, ...(after === undefined ? {} : { after }) };
    const result = await session.call('mesh.distrust', request);
    session.print(result, (_, paint) => distrustText(result, formerKeys, paint));
    return result.hosts.some(({ state }) => state === 'differs') ? 1 : 0;
  }
  if (formerKeys) throw new AgentError('USAGE', '--former-keys needs --distrust TIME');
  const consequences = {
    action: `Remove the agent ${name} from the peers of all agents`,
    hosts: `all except ${name}`,
    lost: 'nothing. To come back, the host needs a token',
  };
  await confirmChange(session, { consequences, question: 'Remove this agent?', yes });
  const result = await session.call('mesh.forget', { name, requestedBy });
  session.print(result, () => [`${name} is no longer a peer`]);
  return 0;
}

/**
 * Returns the time in UTC, or `undefined` for `never`.
 *
 * @throws {AgentError} `USAGE`. There is no default: only the operator knows since when somebody else had the key.
 */
function givenEndOfTrust(text: string | true, nowMs: number): string | undefined {
  if (text === 'never') return undefined;
  if (text === true) {
    const examples = '2026-11-23T15:00:00Z, 3d, now, or 1970-01-01 for all that it stored';
    throw new AgentError('USAGE', `--distrust needs the last time at which you trust the host: ${examples}`);
  }
  const timeMs = givenTimeMs('--distrust', text, nowMs);
  const time = new Date(Math.max(0, timeMs)).toISOString();
  if (timeMs <= nowMs + FUTURE_MS) return time;
  throw new AgentError('USAGE', `--distrust ${text}: ${time} is in the future. Use an earlier time, or now`);
}

function distrustConsequences(who: string, after: string | undefined): Consequences {
  if (after === undefined)
    return { action: `Trust all off-site copies from ${who} again`, hosts: 'all', lost: 'nothing' };
  return {
    action: `Forget ${who}, and distrust the off-site copies from ${who} after ${after}`,
    hosts: 'all',
    lost: 'nothing. The copies stay in the store, but cannot be fetched',
  };
}

const HOST_STATES: Record<Result['hosts'][number]['state'], string> = {
  stored: 'has stored this',
  unreachable: 'does not answer. It learns this when it is connected again',
  outdated: 'runs an earlier release, which ignores this. Upgrade it',
  differs: 'has another decision. Repeat the command there',
};

function distrustText(result: Result, formerKeys: boolean, paint: Paint): string[] {
  const { name, after, mesh, isPeer, hosts } = result;
  const who = formerKeys ? `the former keys of ${name}` : name;
  return [
    ...(mesh === 'keys' && !isPeer && after !== undefined ? [`${name} is no longer a peer`] : []),
    after === undefined
      ? `all off-site copies from ${who} are trusted again`
      : `off-site copies from ${who} are not trusted if the store received them after ${after}`,
    ...formatFields(hosts.map((host) => [host.name, HOST_STATES[host.state]])),
    '',
    paint('bold', 'Next'),
    ...[
      ...(after === undefined ? [] : stepsToLockOut(result)),
      'If you keep recovery files, run `lifeboat init` on each host, and store the new ones off-site.',
    ].map((step) => `  ${step}`),
  ];
}

function stepsToLockOut({ name, mesh, isPeer }: Result): string[] {
  const steps = {
    keys: [],
    ca: [`Give a new host another name. The certificate of ${name} stays valid, and so does the distrust.`],
    secret: [
      `With the shared secret, ${name} can connect and sign under any name. Replace \`mesh.secretFile\` on all hosts.`,
      'First fetch the copies that you need: the new secret trusts none of them, and needs a new `prefix` or `path`.',
    ],
  };
  const remove = `Remove ${name} from \`mesh.peers\` on all hosts, and reload the agents. Until then, it can start a restore.`;
  return [
    ...(isPeer && mesh !== 'keys' ? [remove] : []),
    ...steps[mesh],
    `Change the credentials for the store that ${name} had.`,
  ];
}
