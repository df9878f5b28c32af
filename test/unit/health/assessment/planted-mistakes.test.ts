import { cp, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { falseStatements, type Assessor } from '../../../simulation/clusters/false-statements.ts';
import { randomCluster } from '../../../simulation/clusters/random-cluster.ts';
import { SeededRandom } from '../../../simulation/seeded-random.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const SOURCES = new URL('../../../../src/', import.meta.url).pathname;
const ASSESSMENT = 'health/assessment';
const MOST_CLUSTERS = 10_000;

/** One change in a file of src/health/assessment, and what it makes the assessment do. */
const MISTAKES: readonly (readonly [mistake: string, file: string, from: string, to: string])[] = [
  [
    'takes an unknown quorum for a lost one',
    'quorum/assess-quorum.ts',
    "quorumOfMember(host.etcd) === 'no'",
    "quorumOfMember(host.etcd) !== 'yes'",
  ],
  [
    'takes a host with a wrong configuration for a stopped one',
    'quorum/assess-quorum.ts',
    "host.found !== 'running' && host.problems.length === 0",
    "host.found !== 'running'",
  ],
  [
    'ignores members without an agent',
    'quorum/assess-quorum.ts',
    'else doubts.push(doubt);',
    'else void doubt;',
  ],
  [
    'needs doubts about a majority, although the member list can be old',
    'quorum/assess-quorum.ts',
    'Math.ceil(voters.length / 2)',
    'Math.floor(voters.length / 2) + 1',
  ],
  [
    'takes the cluster of most hosts for the current one',
    'members/current-cluster.ts',
    'replaced?.newest.clusterId ?? id',
    'id',
  ],
  [
    'expects all committed writes in the log of a member that lagged',
    'loss/newest-data.ts',
    'Math.ceil(voters / 2) - (voters - found)',
    'voters',
  ],
  [
    'expects a replaced entry in the newest log',
    'loss/assess-loss.ts',
    'const isReplaced = isLogReplaced(snapshot, clusterId, newest)',
    'const isReplaced = false',
  ],
  ['takes the empty log of a wiped member for a witness', 'members/member-logs.ts', 'isBlank(log) ||', ''],
  ['knows a member only by the text of its URL', 'members/member-homes.ts', ' ?? hosts.find(isNamed)', ''],
  [
    'counts writes that were never committed as lost',
    'loss/assess-loss.ts',
    'newest.atLeast',
    'newest.revision',
  ],
  ['trusts an old copy of a disk', 'loss/newest-data.ts', 'withoutCopies(all, known)', 'all'],
  [
    'ignores the index of the newest entry',
    'members/member-logs.ts',
    'a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm',
    'a.lastTerm > b.lastTerm',
  ],
  [
    'takes the longest log for the newest one',
    'members/member-logs.ts',
    'a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm',
    'a.lastIndex > b.lastIndex',
  ],
  ['compares revisions of different histories', 'loss/assess-loss.ts', "relation === 'discarded'", 'false'],
  [
    'recommends a rejoin for a host that it could not ask',
    '../advice/actions/recommend-actions.ts',
    'problems.length > 0 || !(isAsked || runsLearner(host))',
    'problems.length > 0',
  ],
  [
    'restores without saving newer data first',
    '../advice/actions/recommend-actions.ts',
    '...saveFirst(evidence, assessment, plan), ',
    '',
  ],
];

/** Returns the number of random clusters until the first false statement. */
function clustersUntilFound(assessor: Assessor): number {
  for (let seed = 1; seed <= MOST_CLUSTERS; seed += 1) {
    if (falseStatements(randomCluster(new SeededRandom(seed)), assessor).length > 0) return seed;
  }
  return Infinity;
}

test.each(MISTAKES)('finds an assessment that %s', { timeout: 60_000 }, async (_, file, from, to) => {
  await using directory = await temporaryDirectory();
  for (const part of [ASSESSMENT, 'health/advice'])
    await cp(join(SOURCES, part), join(directory.path, part), { recursive: true });
  for (const part of ['base', 'formats', 'backup', 'health/history'])
    await symlink(join(SOURCES, part), join(directory.path, part));
  const path = join(directory.path, ASSESSMENT, file);
  const source = await readFile(path, 'utf8');
  expect(source.split(from)).toHaveLength(2);
  await writeFile(path, source.replace(from, to));

  const modules = await Promise.all(
    ['assess-cluster.ts', '../advice/actions/recommend-actions.ts'].map(
      (name) => import(join(directory.path, ASSESSMENT, name)) as Promise<Partial<Assessor>>,
    ),
  );
  const assessor = Object.assign({}, ...modules) as Assessor;

  expect(clustersUntilFound(assessor)).toBeLessThan(MOST_CLUSTERS);
});
