import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Log } from '../../../base/log/log.ts';
import { readLogin, type LoginSettings } from '../../../etcd/client/connection/read-login.ts';
import type { LoginCheck } from './check-login.ts';
import type { Verifier } from './verifier.ts';

interface DataToLogInTo {
  readonly verifier: Pick<Verifier, 'checkLogin'>;
  /** The database file. */
  readonly path: string;
  /** The name of the data in the message, for example `snapshot ID`. */
  readonly name: string;
  readonly log: Pick<Log, 'warn'>;
}

/**
 * Checks that the agent can log in to an etcd that starts on this data. The data has its own users
 * and passwords.
 *
 * @returns `RESTORE_LOGIN_REJECTED`, or `undefined` if the login works or is not needed.
 * @throws {AgentError} The errors of `readLogin` and `Verifier.checkLogin`.
 */
export async function findLoginProblem(
  data: DataToLogInTo,
  settings: LoginSettings,
  signal: AbortSignal,
): Promise<AgentError | undefined> {
  const login = await readLogin(settings);
  const stored = await data.verifier.checkLogin(data.path, login, signal);
  const isByCertificate = stored === 'accepted' && login?.password === undefined;
  const check = isByCertificate ? await checkCertificateLogin(data, settings, signal) : stored;
  const problem = describeLoginCheck(check, login?.user ?? '');
  if (problem === undefined) return undefined;
  return new AgentError(
    'RESTORE_LOGIN_REJECTED',
    `${data.name} has etcd authentication enabled, ${problem}`,
    {
      details: login === undefined ? {} : { user: login.user },
    },
  );
}

type Checked = LoginCheck | 'no-certificate-login';

/** An unknown answer does not stop a restore, because the login may work. */
async function checkCertificateLogin(
  { name, log }: DataToLogInTo,
  { usesClientCertAuth }: LoginSettings,
  signal: AbortSignal,
): Promise<Checked> {
  const isUsed = await usesClientCertAuth?.(signal);
  if (isUsed === undefined)
    log.warn({ data: name }, 'cannot find out whether etcd accepts a login by client certificate');
  return isUsed === false ? 'no-certificate-login' : 'accepted';
}

function describeLoginCheck(check: LoginCheck | 'no-certificate-login', user: string): string | undefined {
  switch (check) {
    case 'not-needed':
    case 'accepted':
      return undefined;
    case 'no-login':
      return 'but this agent has no etcd login (`etcd.auth`, or a client certificate with a common name)';
    case 'no-certificate-login':
      return 'but this agent has only a client certificate, and etcd runs without `--client-cert-auth`';
    case 'unknown-user':
      return `but it has no user ${user}, which this agent uses`;
    case 'wrong-password':
      return `and its password of user ${user} is not the one in \`etcd.auth.passwordFile\``;
    case 'not-root':
      return `but its user ${user}, which this agent uses, does not have the role root`;
  }
}
