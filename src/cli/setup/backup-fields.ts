import { locationOf } from '../../backup/stores/remote/remote-settings.ts';
import { formatBytes, formatCounted } from '../../base/text/units.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { Field } from '../terminal/table.ts';

type Snapshots = Config['snapshots'];

const WEEKDAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];

/** Says what the agent will back up on this host, when and where. */
export function backupFields({ snapshots, testRestore }: Config, whyNoTestRestore?: string): Field[] {
  const { schedule, directory, keep, include, log } = snapshots;
  const [example] = include;
  return [
    [
      'snapshots',
      [
        `${scheduleText(schedule)}, verified, to ${directory}`,
        `will keep ${keepText(keep)}`,
        ...(example === undefined
          ? []
          : [`with ${formatCounted(include.length, 'path')}, such as ${example}`]),
      ],
    ],
    ['log', logText(log)],
    [
      'test restore',
      whyNoTestRestore === undefined ? scheduleText(testRestore.schedule) : `none: ${whyNoTestRestore}`,
    ],
  ];
}

/** Says the schedules of a new configuration in words. */
function scheduleText(schedule: { readonly cron: string; readonly timeZone: string } | undefined): string {
  if (schedule === undefined) return 'on command';
  const { cron, timeZone } = schedule;
  const [, step] = /^\*\/(5|10|15|20|30) \* \* \* \*$/.exec(cron) ?? [];
  if (step !== undefined) return `every ${step} minutes`;
  const [, minute = '', hour = '', day] = /^(\d+) (\d+) \* \* ([0-6])$/.exec(cron) ?? [];
  const weekday = WEEKDAYS[Number(day)];
  if (weekday === undefined) return `at '${cron}' (${timeZone})`;
  return `each ${weekday} at ${hour.padStart(2, '0')}:${minute.padStart(2, '0')} ${timeZone}`;
}

function keepText(keep: Snapshots['keep']): string {
  const rules = Object.entries(keep).map(([rule, value]) => {
    if (rule === 'last') return `the last ${value}`;
    return rule === 'within' ? `all within ${value}` : `${value} ${rule}`;
  });
  return rules.join(', ');
}

function logText(log: Snapshots['log']): string[] {
  if (log === undefined) return ['off: a restore from a snapshot loses the writes after it'];
  return [
    `all writes of the last ${formatCounted(log.windowHours, 'hour')}, to restore any second`,
    `up to ${formatBytes(log.maxSizeMiB * 1024 ** 2)}; with etcd 3.4, it contains passwords`,
  ];
}

interface OffsiteView {
  /** The inviter sends its settings only after the question. */
  readonly isJoin: boolean;
  /** False if a diff shows the store. */
  readonly namesStore: boolean;
}

/** Says what will leave the hosts, and whether it is encrypted. */
export function offsiteText({ offsite, log }: Snapshots, { isJoin, namesStore }: OffsiteView): string[] {
  if (offsite === undefined)
    return isJoin
      ? ['the settings of the inviting host, if it has any']
      : ['none: if all hosts are lost, so are the backups (see --offsite)'];
  const store = storeOf(offsite);
  if (offsite.readOnly === true) return [`none: this cluster will only read ${store}`];
  const copies = `a copy every ${formatCounted(offsite.everyMinutes, 'minute')}`;
  const when = log === undefined ? copies : `${copies} and the log every ${log.everySeconds} s`;
  return [
    ...(offsite.encryptTo.length === 0
      ? [when, 'not encrypted: whoever can read the store has all data']
      : [`${when}, encrypted`]),
    ...(namesStore ? [`to ${store}`] : []),
  ];
}

function storeOf({ s3, directory = { path: '' } }: NonNullable<Snapshots['offsite']>): string {
  return locationOf(s3 === undefined ? { directory } : { s3 });
}
