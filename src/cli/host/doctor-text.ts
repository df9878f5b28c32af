import type {
  CheckStatus,
  DoctorCheck,
  DoctorReport,
  HostReport,
} from '../../formats/status/doctor-report.ts';
import { clusterAtRisk, riskText } from '../../health/assessment/protection/writes-at-risk.ts';
import type { Paint } from '../terminal/colour.ts';
import { hostsText } from '../terminal/hosts-text.ts';
import { indent } from '../terminal/table.ts';
import { stepLines } from './problem-text.ts';

const STYLES = { ok: 'green', warn: 'yellow', fail: 'red', skipped: 'dim' } as const;

interface HostCheck extends DoctorCheck {
  readonly agent: string;
}

type Group<T> = readonly [T, ...T[]];

/** Lists the hosts, what is not ok or has advice, and the counts. The worst comes first, and each advice stands once. */
export function doctorText({ hosts }: DoctorReport, paint: Paint): string[] {
  const checks = hosts.flatMap(({ agent, checks }) => checks.map((check) => ({ ...check, agent })));
  const having = (wanted: CheckStatus): HostCheck[] => checks.filter(({ status }) => status === wanted);
  const skipped = having('skipped');
  const shown = [
    ...having('fail'),
    ...having('warn'),
    ...[...skipped, ...having('ok')].filter(({ hint }) => hint !== undefined),
  ];
  const rows = groupBy(shown, (check) =>
    [check.status, check.id, ...adviceLines(check, paint)].join('\n'),
  ).flatMap((group) => problemRows(group, hosts.length));
  return [
    ...hosts.map((host) => headLine(host, paint)),
    ...(rows.length === 0 ? [] : ['', ...rowLines(rows, paint), '']),
    ...skippedLines(skipped, paint),
    ...lossLines(checks),
    countLine(checks),
  ];
}

/** Lists all checks of each host, and their counts. */
export function verboseDoctorText({ hosts }: DoctorReport, paint: Paint): string[] {
  return hosts.flatMap((host, index) => [
    ...(index === 0 ? [] : ['']),
    headLine(host, paint),
    ...rowLines(host.checks, paint),
    countLine(host.checks),
  ]);
}

/** Returns a row for each different finding of checks with the same advice. Only the last row has the advice. */
function problemRows(checks: Group<HostCheck>, hostCount: number): DoctorCheck[] {
  const findings = groupBy(checks, ({ found }) => found);
  return findings.map((same, index) => {
    const [check] = same;
    const found = whereText(same, hostCount) + check.found;
    return index === findings.length - 1
      ? { ...check, found }
      : { id: check.id, status: check.status, found };
  });
}

/** Nothing if no host has a figure: the checks above then say why. */
function lossLines(checks: readonly HostCheck[]): string[] {
  const atRisk = clusterAtRisk(checks);
  return atRisk.seconds === undefined ? [] : [`If all disks failed now, ${riskText(atRisk)} would be lost.`];
}

/** Only names the checks. Most do not apply to the host, or are skipped for a failure that stands above. */
function skippedLines(checks: readonly HostCheck[], paint: Paint): string[] {
  const ids = [...new Set(checks.map(({ id }) => id))];
  return ids.length === 0
    ? []
    : [`${paint(STYLES.skipped, 'skipped')}  ${ids.join(', ')} (--verbose shows why)`];
}

function whereText(checks: readonly HostCheck[], hostCount: number): string {
  if (hostCount === 1) return '';
  const agents = [...new Set(checks.map(({ agent }) => agent))];
  return agents.length === hostCount ? 'on each host: ' : `on ${hostsText(agents)}: `;
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Group<T>[] {
  const groups = new Map<string, Group<T>>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    groups.set(keyOf(item), group === undefined ? [item] : [...group, item]);
  }
  return [...groups.values()];
}

function rowLines(checks: readonly DoctorCheck[], paint: Paint): string[] {
  const statusWidth = Math.max(...checks.map(({ status }) => status.length));
  const idWidth = Math.max(...checks.map(({ id }) => id.length));
  const blank = ' '.repeat(statusWidth + idWidth + 4);
  return checks.flatMap((check) => {
    const { id, status, found } = check;
    const [first = '', ...more] = found.split('\n');
    return [
      `${paint(STYLES[status], status.padEnd(statusWidth))}  ${id.padEnd(idWidth)}  ${first}`,
      ...indent([...more, ...adviceLines(check, paint)], blank),
    ];
  });
}

function adviceLines({ hint, steps }: DoctorCheck, paint: Paint): string[] {
  if (steps !== undefined) return stepLines(steps, paint);
  return hint === undefined ? [] : [`→ ${hint}`];
}

function headLine({ agent, release, by, user }: HostReport, paint: Paint): string {
  const checkedBy = {
    agent: `checked by its agent, user ${user}`,
    command: `checked by this command, user ${user}`,
    nobody: 'not checked',
  }[by];
  return `${paint('bold', agent)}  ${release === undefined ? '' : `release ${release}, `}${checkedBy}`;
}

function countLine(checks: readonly DoctorCheck[]): string {
  const count = (wanted: CheckStatus): number => checks.filter(({ status }) => status === wanted).length;
  return `${count('ok')} ok, ${count('warn')} warn, ${count('fail')} fail, ${count('skipped')} skipped`;
}
