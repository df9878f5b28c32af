import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { RestorePlan } from '../../src/formats/recovery/plan.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { checkRevisions } from './checks.ts';
import { adoptRespelledUrl, repairLogin } from './faults.ts';
import type { Site } from './site.ts';
import { notAccepted, type, type Run, type Typed } from './terminal.ts';

export const PLAN = 'lifeboat restore plan';
const UNHASHED = "--skip-hash-check --reason 'no other data'";
const OPTION_IN_HINT = /^hint: .*?`(--(?:discard-current|allow-foreign|disarm-alarms))`/m;
const MAX_ATTEMPTS = 7;

export interface Planned {
  readonly host: LabHost;
  /** The command line that made the plan. */
  readonly typed: string;
  readonly text: string;
  readonly plan: RestorePlan;
  /** The last line of the text. */
  readonly runCommand: string;
}

/**
 * Returns the plan that a command printed. The agent has stored the same plan as JSON. Makes check 4, also
 * for a plan that the operator does not run.
 */
export async function plannedBy(
  { site, violations }: Run,
  host: LabHost,
  typed: string,
  { stdout }: Typed,
): Promise<Planned> {
  const [, runCommand, hash] = /^ *(lifeboat .*restore run --confirm ([0-9a-f]{64}))$/m.exec(stdout) ?? [];
  if (runCommand === undefined || hash === undefined)
    throw new Error(`the plan names no command:\n${stdout}`);
  const file = await readFile(join(host.directory, 'state', 'plans', `${hash}.json`), 'utf8');
  const plan = JSON.parse(file) as RestorePlan;
  const { revisions, snapshot } = plan.decided;
  const now = revisions?.action === 'bump' ? revisions.to : snapshot.revision;
  const seen = site.client.gateway.highestRevision;
  violations.push(
    ...checkRevisions({ seen, now, hasRecords: site.hasRecords(), warnings: plan.measured.warnings }),
  );
  return { host, typed, text: stdout, plan, runCommand };
}

/** Types a plan command, and follows the hints of its refusals. Returns `undefined` if they lead to no plan. */
export async function planByHints(
  run: Run,
  host: LabHost,
  first: string,
  known?: Typed,
): Promise<Planned | undefined> {
  let command = first;
  let typed = known ?? (await type(run, host, command));
  for (let attempt = 1; typed.exitCode !== 0; attempt += 1) {
    const next = attempt < MAX_ATTEMPTS ? await followHint(run.site, command, typed) : undefined;
    if (next === undefined) {
      run.ends.push(`plan refused (${typed.code ?? typed.exitCode})`);
      if (!isFairRefusal(run.site, typed)) notAccepted(run, command, typed);
      return undefined;
    }
    command = next;
    typed = await type(run, host, command);
  }
  return await plannedBy(run, host, command, typed);
}

/** Whether no restore is possible, or the snapshots can be unfit. */
function isFairRefusal(site: Site, { code, exitCode, output }: Typed): boolean {
  if (exitCode === 2 || code === 'INTERNAL') return false;
  if (site.hadTrouble && /quota|alarm|CORRUPT|NOSPACE/i.test(output)) return true;
  return !site.hasRecords() && !code?.startsWith('GUARD_HOST');
}

/** Does what the hint asks, and returns the next command. */
async function followHint(
  site: Site,
  command: string,
  { code = '', output }: Typed,
): Promise<string | undefined> {
  if (await correctAgents(site, code)) return command;
  // The operator does not know whether a silent host is dead. The product must find out.
  if (code === 'GUARD_HOSTS_MISSING') return extended(command, withoutOption(site));
  if (code === 'NO_SNAPSHOT') return extended(command, `--from-member ${UNHASHED}`);
  if (/^hint: .*--skip-hash-check/m.test(output)) return extended(command, UNHASHED);
  const withLiving = /^GUARD_(HOST_ALIVE|QUORUM_UNKNOWN)$/.test(code)
    ? await startLivingHosts(site, command)
    : undefined;
  return withLiving ?? extended(command, OPTION_IN_HINT.exec(output)?.[1]);
}

function extended(command: string, option: string | undefined): string | undefined {
  return option === undefined || command.includes(option.replace(/ .*/, ''))
    ? undefined
    : `${command} ${option}`;
}

/** Corrects the credentials, or the peer URLs if the plan asks for it. Returns whether there was anything to correct. */
async function correctAgents(site: Site, code: string): Promise<boolean> {
  const locked = site.hostsWith('no-login');
  const outdated = site
    .hostsWith('respelled')
    .filter((host) => code === 'GUARD_SETTINGS' && !site.conditionsOf(host).has('no-agent'));
  for (const host of locked) await repairLogin(site, host);
  for (const host of outdated) await adoptRespelledUrl(site, host);
  if (outdated.length > 0) await site.settle();
  await site.untilLinked();
  return locked.length + outdated.length > 0;
}

function withoutOption(site: Site): string {
  return site
    .hostsWith('no-agent')
    .map(({ name }) => `--without ${name}`)
    .join(' ');
}

async function startLivingHosts(site: Site, command: string): Promise<string | undefined> {
  const living = site.hostsWith('no-agent').filter((host) => !site.conditionsOf(host).has('down'));
  if (living.length === 0) return undefined;
  for (const host of living) await site.startAgent(host);
  await site.untilLinked();
  return `${command.replaceAll(/ --without h\d/g, '')} ${withoutOption(site)}`.trim();
}
