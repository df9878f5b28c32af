import { dirname } from 'node:path';

// What the gate runs, and in which order. Pure.

export const STAGES = [
  'format',
  'types',
  'npm-test',
  'package',
  'lint',
  'kubernetes',
  'hosts',
  'disasters',
  'cluster',
  'releases',
  'integration',
] as const;
/** `build` makes what the chosen stages need, so nobody chooses it. */
export type Stage = (typeof STAGES)[number] | 'build';

/** One process of the gate. */
export interface Job {
  readonly stage: Stage;
  /** Unique. */
  readonly name: string;
  /**
   * A command, the arguments of vitest, or a command that starts vitest and passes its arguments
   * on.
   */
  readonly runner: 'command' | 'vitest' | 'wrapper';
  readonly words: readonly string[];
  /** The minor release of etcd. Default: that of the system. */
  readonly etcd?: string;
  /** Its share of the machine. Default: 1. */
  readonly slots?: number;
  /** It begins when no job of these stages is left. */
  readonly after: readonly Stage[];
}

/** If one of these fails, the gate begins no other job. */
export const REQUIRED: readonly Stage[] = ['format', 'types', 'build'];

const CHECKED: readonly Stage[] = ['format', 'types', 'npm-test'];
const BUILT: readonly Stage[] = [...CHECKED, 'build'];
const NEED_PACKAGES: readonly Stage[] = ['package', 'kubernetes', 'hosts'];

/** They read and write the files of etcd, whose content depends on its release. */
const FORMATS = [
  'test/scenes/copied-database.test.ts',
  'test/integration/etcd/data-directory/',
  'test/integration/health/member-data/',
];
/** It begins on 3.4, and upgrades to all other releases by itself. */
const UPGRADE = 'test/integration/etcd/data-directory/upgrade.test.ts';
const RESTORE = 'test/scenes/lost-quorum.test.ts';

const CLUSTER_FILES_IN_JOB = 4;
/** As in `test/integration/backup/offsite`. A job also has the folders below. */
const FOLDER_DEPTH = 4;

/** The job for the files in which `npm test` skipped a test, because a program was missing. */
export const SKIPPED_BY_NPM_TEST = 'skipped by npm test';

/**
 * Returns the jobs of all stages. The long ones come first, so that the short ones fill the end.
 */
export function listJobs(testFiles: readonly string[]): Job[] {
  const below = (...folders: string[]): string[] =>
    testFiles.filter((path) => folders.some((folder) => path.startsWith(folder)));
  const eachFile = (stage: Stage): Job[] =>
    below(`test/${stage}/`)
      .filter((path) => !path.includes('/unit/'))
      .map((path) => tests(stage, path, [path]));
  // Most clusters use 3.6.
  const onMainRelease = below(RESTORE, ...FORMATS).filter((path) => path !== UPGRADE);
  return [
    script('format', 'format:check', []),
    script('types', 'types', []),
    {
      stage: 'npm-test',
      name: 'npm test',
      runner: 'wrapper',
      words: ['.ci/fresh-test'],
      after: ['format', 'types'],
    },
    // Its control plane gives up if it waits too long for a core.
    ...eachFile('kubernetes').map((job) => ({ ...job, slots: 3 })),
    ...['lint', 'layers', 'dead', 'proto:check', 'docs:check'].map((name) => script('lint', name, CHECKED)),
    // Three hosts keep more than one core busy.
    ...eachFile('hosts').map((job) => ({ ...job, slots: 2 })),
    ...eachFile('disasters'),
    ...eachFile('package'),
    ...inGroups('cluster', below('test/cluster/'), CLUSTER_FILES_IN_JOB),
    ...onRelease('3.6', onMainRelease),
    ...eachFolder('integration', below('test/integration/', 'test/tools/')),
    tests('integration', SKIPPED_BY_NPM_TEST, []),
    ...['3.5', '3.7'].flatMap((minor) => onRelease(minor, [RESTORE])),
  ];
}

/** Adds the jobs that make the programs and the packages, if the chosen ones need them. */
export function withBuild(jobs: readonly Job[]): Job[] {
  const has = (wanted: Stage): boolean => jobs.some(({ stage }) => stage === wanted);
  const scripts = [
    ...(NEED_PACKAGES.some(has) ? ['package'] : []),
    ...(jobs.some(({ after }) => after.includes('build')) ? ['build', 'etcd:build', 's3:build'] : []),
    ...(has('kubernetes') ? ['kubernetes:install'] : []),
  ];
  return [...scripts.map((name) => script('build', name, CHECKED)), ...jobs];
}

function script(stage: Stage, name: string, after: readonly Stage[]): Job {
  return {
    stage,
    name: `npm run ${name}`,
    runner: 'command',
    words: ['npm', 'run', '--silent', name],
    after,
  };
}

function tests(stage: Stage, name: string, files: readonly string[]): Job {
  return { stage, name, runner: 'vitest', words: files, after: BUILT };
}

/** Small files share a process, because it takes seconds to import the source. */
function eachFolder(stage: Stage, files: readonly string[]): Job[] {
  const folderOf = (path: string): string => dirname(path).split('/').slice(0, FOLDER_DEPTH).join('/');
  return [...new Set(files.map(folderOf))].map((folder) =>
    tests(
      stage,
      folder,
      files.filter((path) => folderOf(path) === folder),
    ),
  );
}

/** Like `eachFolder`, for folders that would take too long as one job. */
function inGroups(stage: Stage, files: readonly string[], size: number): Job[] {
  return Array.from({ length: Math.ceil(files.length / size) }, (_, index) => {
    const group = files.slice(index * size, (index + 1) * size);
    const [first = '', ...others] = group;
    return tests(stage, others.length === 0 ? first : `${first} and ${others.length} more`, group);
  });
}

function onRelease(etcd: string, files: readonly string[]): Job[] {
  return eachFolder('releases', files).map((job) => ({ ...job, name: `${job.name} on ${etcd}`, etcd }));
}
