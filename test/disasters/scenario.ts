import type { Choice } from './log/surprises/choices.ts';

/** Hosts are numbered from 0. Host 0 has the name h1. */
export type Step =
  | { readonly kind: 'write' | 'delete'; readonly count: number }
  | { readonly kind: 'lease'; readonly isRevoked: boolean }
  | { readonly kind: 'add-user' | 'add-role' | 'enable-auth' | 'compact' }
  | { readonly kind: 'alarm'; readonly alarm: 'NOSPACE' | 'CORRUPT'; readonly host: number }
  /** `grow` writes more than the small quota. `tidy` deletes it, defragments and disarms all alarms. */
  | { readonly kind: 'grow' | 'tidy' | 'lower-quota' }
  | { readonly kind: 'snapshot'; readonly host: number; readonly skipsUnchanged: boolean }
  | { readonly kind: 'restore'; readonly host: number; readonly from: 'latest' | 'first' }
  | { readonly kind: 'respell-url'; readonly hosts: readonly number[] }
  | { readonly kind: Fault; readonly hosts: readonly number[] };

/** `lag` stops members while the others go on. `return` lets them start again. */
export type Fault =
  'kill' | 'freeze' | 'wipe' | 'wipe-and-start' | 'lag' | 'return' | 'cut-off' | 'break-login' | 'stop-agent';

/** The choices that the product leaves to the operator. */
export interface Temper {
  /**
   * `repair`: the causes of the faults can be removed. `give-up`: they last. `go-back`: they last, and
   * the operator restores even if the cluster works.
   */
  readonly intent: 'repair' | 'give-up' | 'go-back';
  /** Whether the operator follows the advice to save newer data before a restore. */
  readonly savesFirst: boolean;
  readonly disarmsAlarms: boolean;
  /** The operator works on this host, or on the next one that has an agent. */
  readonly host: number;
}

export interface Scenario {
  readonly seed: number;
  readonly members: 1 | 3 | 5;
  readonly login: 'none' | 'password' | 'certificates';
  readonly hasSmallQuota: boolean;
  /** etcd has purged the first file of its log before the agents come. */
  readonly isOld: boolean;
  /** The agents have `snapshots.log`. */
  readonly hasLog?: boolean;
  readonly history: readonly Step[];
  readonly disaster: readonly Step[];
  readonly operator: Temper;
}

/** A cluster with `snapshots.log`, and clients that write. */
export interface LogScenario {
  readonly seed: number;
  /**
   * `all-lost`: only the bucket remains. `any-point`: the operator goes back to random revisions and
   * times. `surprises`: the same, around the `choices`. `damage`: `all-lost` with damaged backups.
   */
  readonly log: 'all-lost' | 'any-point' | 'surprises' | 'damage';
  readonly choices: readonly Choice[];
  readonly login: 'none' | 'password';
  readonly isOld: boolean;
  /** How long the clients write. `all-lost` ends at a random moment of the second half. */
  readonly seconds: number;
  /** The number of random points of `any-point`. */
  readonly points: number;
  /** Fewer than the 16 clients of `all-lost` and `any-point`. */
  readonly clients?: number;
}

export function hostName(index: number): string {
  return `h${index + 1}`;
}

/** For example `snapshot h2 skipsUnchanged`. */
export function stepText({ kind, ...rest }: Step): string {
  const details = Object.entries<unknown>(rest).flatMap(([name, value]) => {
    if (typeof value === 'boolean') return value ? [name] : [];
    if (name === 'host' || name === 'hosts') return ([value].flat() as number[]).map(hostName);
    return [String(value)];
  });
  return [kind, ...details].join(' ');
}

export function scenarioLines(scenario: Scenario | LogScenario): string[] {
  const age = scenario.isOld ? ', old' : '';
  if ('log' in scenario)
    return [
      `${scenario.log}, login: ${scenario.login}${age}, ${scenario.choices.join(' + ') || `${scenario.seconds} s of writes`}`,
    ];
  const { members, login, hasSmallQuota, history, disaster, operator } = scenario;
  const { intent, host, savesFirst, disarmsAlarms } = operator;
  return [
    `cluster:  ${members} members, login: ${login}${age}${hasSmallQuota ? ', small quota' : ''}`,
    `history:  ${history.map(stepText).join('; ')}`,
    `disaster: ${disaster.map(stepText).join('; ')}`,
    `operator: ${intent} on ${hostName(host)}${savesFirst ? ', saves first' : ''}${disarmsAlarms ? ', disarms alarms' : ''}`,
  ];
}
