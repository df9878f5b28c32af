import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { describeHosts } from '../../health/assessment/overview/describe-cluster.ts';
import { element, icon } from './element.ts';
import type { Level } from './level.ts';
import { splitCommand } from './next-steps.ts';

/** What `describeHosts` returns for an unknown value. */
const UNKNOWN = '-';

/** One card for each host. */
export function hostsSection(status: ClusterStatus, nowMs: number): Element[] {
  return describeHosts(status, nowMs).map((host) => {
    const { agent, member, revision, verified, booted, offsite, release, next } = host;
    const level = hostLevel(status, agent);
    const facts = {
      Revision: revision,
      'Verified snapshot': verified,
      'Test restore': booted,
      'Off-site copy': offsite,
      Release: release,
    };
    return element(
      'article',
      { class: `host ${level}` },
      element('h2', {}, agent),
      element('p', { class: 'member' }, icon(level), member),
      element(
        'dl',
        {},
        ...Object.entries(facts).flatMap(([name, value]) =>
          value === UNKNOWN ? [] : [element('div', {}, element('dt', {}, name), element('dd', {}, value))],
        ),
      ),
      next === undefined ? undefined : element('p', { class: 'next' }, `→ ${splitCommand(next).command}`),
    );
  });
}

function hostLevel({ hosts, problems = [] }: ClusterStatus, agent: string): Level {
  const member = hosts.find((host) => host.agent === agent)?.member;
  const own = problems.filter((problem) => problem.hosts.includes(agent));
  if (own.some(({ severity }) => severity === 'critical')) return 'down';
  if (member === 'leader' || member === 'follower') return own.length === 0 ? 'ok' : 'warning';
  return member === 'learner' || member === 'starting' ? 'warning' : 'down';
}
