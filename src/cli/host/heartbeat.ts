import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { UrlToCall } from '../../backup/stores/s3/call-url.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { CONFIG_DIRECTORY } from '../../base/files/config-directory.ts';
import { MAX_SECRET_BYTES, readInputText } from '../../base/files/input-file.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { withinTime } from '../../base/time/within-time.ts';
import { whyNoHeartbeat } from '../../health/advice/problems/why-no-heartbeat.ts';
import { readProxyVariables } from '../../host/config/load/proxy-variables.ts';
import type { RunInSession, Session } from '../session.ts';
import { indent } from '../terminal/table.ts';

const STATUS_TIMEOUT_MS = 90_000;
const CALL_TIMEOUT_MS = 10_000;
const RETRY_MS = 2000;

/** `lifeboat heartbeat` */
export function addHeartbeatCommand(program: Command, run: RunInSession): void {
  program
    .command('heartbeat')
    .description('Call a monitoring URL if the recovery check passes on all hosts')
    .option('--url-file <file>', 'file with the secret URL', `${CONFIG_DIRECTORY}/heartbeat-url`)
    // `--url=URL` then fails as an argument too many, with a message that does not show it.
    .allowUnknownOption()
    .action(({ urlFile }: { readonly urlFile: string }, command: Command) =>
      run(command, (session) => sendHeartbeat(session, urlFile)),
    );
}

async function sendHeartbeat(session: Session, urlFile: string): Promise<number> {
  const url = await readUrl(session, urlFile);
  const [cluster, { agent, peers }] = await withinTime(
    Promise.all([session.call('cluster.status', {}), session.call('status', {})]),
    { clock: session.surroundings.clock, timeoutMs: STATUS_TIMEOUT_MS, what: 'the agent' },
  );
  const findings = whyNoHeartbeat(cluster, [agent, ...peers.map(({ name }) => name)]);
  const passed = findings.length === 0;
  const reasons = passed ? await callWithRetry(session, url) : findings;
  const called = reasons.length === 0;
  session.print({ passed, called, reasons }, () => {
    if (called) return ['The recovery check passes on all hosts. Called the URL.'];
    if (passed) return ['The recovery check passes on all hosts, but the call failed:', ...indent(reasons)];
    return ['Did not call the URL:', ...indent(reasons), `Run \`${session.commandPrefix} doctor --all\`.`];
  });
  return called ? 0 : 1;
}

/** No error shows the content of the file. */
async function readUrl(session: Session, file: string): Promise<string> {
  if (file.includes('://')) throw new AgentError('USAGE', '--url-file needs a file that contains the URL');
  const path = resolve(session.surroundings.workingDirectory, file);
  const text = await readInputText(path, MAX_SECRET_BYTES).catch((cause: unknown) => {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  });
  const url = text
    .replaceAll(/(^|\s)#.*/g, '')
    .trim()
    .replace(/^(["'])(.*)\1$/, '$2');
  if (/^https?:\/\/\S+$/i.test(url) && URL.canParse(url)) return url;
  const found = url === '' ? 'is empty' : 'is invalid';
  throw new AgentError('USAGE', `${path} ${found}: it must contain one URL with https:// or http://`);
}

/** Returns why the second attempt failed, or nothing after a success. */
async function callWithRetry({ surroundings }: Session, url: string): Promise<string[]> {
  const { remoteProgram, clock, stdoutGone: signal } = surroundings;
  const params: UrlToCall = { url, timeoutMs: CALL_TIMEOUT_MS, proxyVariables: readProxyVariables() };
  const job = { job: 'call-url', params, keepsPriority: true };
  if ((await runInThread(remoteProgram, job, { signal })) === undefined) return [];
  await clock.sleep(RETRY_MS, signal);
  const failure = await runInThread(remoteProgram, job, { signal });
  return typeof failure === 'string' ? [failure] : [];
}
