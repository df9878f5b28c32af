/** How an etcd was started, or how its unit would start it. */
export interface EtcdLaunch {
  /** The program, then its flags. */
  readonly argv: readonly string[];
  /** The environment of etcd. Only `ETCD_…` variables are used. */
  readonly environment: Readonly<Record<string, string>>;
  /** Some variables could not be read, so a setting that is not found can still be set. */
  readonly hasUnreadVariables?: true;
  /** The part of a wrapper's command whose effect is unknown. `argv` is then that of the wrapper. */
  readonly notUnderstood?: string;
  /** The base of relative paths; `undefined` when unknown. */
  readonly workingDirectory: string | undefined;
  /** The parsed YAML content of the file that `configFileOf` returns. */
  readonly configFile?: unknown;
}

/**
 * Boolean flags, which do not use the next argument as their value. (etcd:
 * server/etcdmain/config.go)
 */
const SWITCHES: ReadonlySet<string> = new Set([
  'auto-tls',
  'client-cert-auth',
  'debug',
  'enable-grpc-gateway',
  'enable-log-rotation',
  'enable-pprof',
  'enable-v2',
  'force-new-cluster',
  'h',
  'help',
  'peer-auto-tls',
  'peer-client-cert-auth',
  'pre-vote',
  'socket-reuse-address',
  'socket-reuse-port',
  'strict-reconfig-check',
  'unsafe-no-fsync',
  'version',
]);

/**
 * Parses the flags of a command line like the flag package of Go. A flag has one dash or two. Its
 * value follows after `=` or as the next argument. The last occurrence counts. Parsing stops at the
 * first argument that is not a flag.
 */
export function readFlags(argv: readonly string[]): Map<string, string> {
  const flags = new Map<string, string>();
  const words = argv.slice(1);
  for (let index = 0; index < words.length; index += 1) {
    const match = /^--?([A-Za-z][^=]*)(?:=(.*))?$/s.exec(words[index] ?? '');
    if (match === null) break;
    const [, name = '', inline] = match;
    const next = words[index + 1];
    if (inline !== undefined) flags.set(name, inline);
    else if (isSwitch(name, next)) flags.set(name, 'true');
    else {
      flags.set(name, next ?? '');
      index += 1;
    }
  }
  return flags;
}

/** An unknown flag, for example from a newer etcd, counts as boolean when no value follows. */
function isSwitch(name: string, next: string | undefined): boolean {
  return SWITCHES.has(name) || next === undefined || /^--?[A-Za-z]/.test(next);
}

/** `data-dir` → `ETCD_DATA_DIR` (etcd: pkg/flags/flag.go). */
export function variableOf(flag: string): string {
  return `ETCD_${flag.toUpperCase().replaceAll('-', '_')}`;
}

/**
 * Returns the configuration file, if one is set. etcd then ignores all other flags and variables.
 */
export function configFileOf({
  argv,
  environment,
}: Pick<EtcdLaunch, 'argv' | 'environment'>): string | undefined {
  const named = readFlags(argv).get('config-file') ?? environment[variableOf('config-file')];
  return named === undefined || named === '' ? undefined : named;
}

/** Parses the flags of a program of Kubernetes: `--name=value` or `--name value`. Returns every occurrence. */
export function listLongFlags(argv: readonly string[]): (readonly [name: string, value: string])[] {
  return argv.flatMap((word, index) => {
    const [, name, inline] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const next = argv[index + 1] ?? '-';
    return name === undefined ? [] : [[name, inline ?? (next.startsWith('-') ? 'true' : next)] as const];
  });
}

/** Like `listLongFlags`. The last occurrence counts. */
export function readLongFlags(argv: readonly string[]): Map<string, string> {
  return new Map(listLongFlags(argv));
}
