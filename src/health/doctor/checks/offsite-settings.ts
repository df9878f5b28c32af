import { formatList } from '../../../base/text/units.ts';
import type { SettingsFacts } from '../context.ts';
import { fail, unanswered, warn, type Check } from './check.ts';

const ID = 'snapshots.offsite';
const OPTIONS = { caFile: '--s3-ca', credentialsFile: '--s3-credentials' };

/** Returns what is wrong with the off-site settings. */
export function checkOffsiteSettings(facts: SettingsFacts): Check[] {
  const { missingFiles, recoveryFile, own, timeouts = [] } = facts;
  return [
    ...missingFiles.map(({ key, path }) =>
      fail(
        ID,
        `${path} does not exist, so this host can neither store nor fetch copies`,
        `Add the file: \`lifeboat init ${OPTIONS[key]} FILE\`.`,
      ),
    ),
    ...compareHosts(facts),
    ...(own.hasStore ? timeouts.map((timeout) => unanswered(ID, timeout)) : []),
    ...[recoveryFile ?? []]
      .flat()
      .map(({ path, gap }) =>
        warn(
          ID,
          `the recovery file ${path} is out of date: it ${gap}`,
          'Run `lifeboat init`, and store the new file off-site.',
        ),
      ),
  ];
}

function compareHosts({ own, peers, canJoin }: SettingsFacts): Check[] {
  // A token is for one host.
  const advice = (from: string, to: readonly string[]): string =>
    canJoin
      ? `run ${formatList(to.map((agent) => `\`lifeboat invite ${agent}\``))} on ${from}, and each printed command on its host`
      : `copy \`snapshots.offsite\` and its files from ${from} to ${to.join(' and ')}, and reload the agent there`;
  const hosts = [own, ...peers];
  const source = hosts.find(({ hasStore }) => hasStore)?.agent;
  const without = hosts.filter(({ hasStore }) => !hasStore).map(({ agent }) => agent);
  if (source !== undefined && without.length > 0) {
    const found = `only some hosts have off-site settings. There are none on ${without.join(', ')}`;
    return [warn(ID, found, `To give them the same settings, ${advice(source, without)}.`)];
  }
  return peers.flatMap(({ agent, hashes }) => {
    if (hashes === undefined) return [];
    const keys = Object.keys({ ...own.hashes, ...hashes }).filter((key) => own.hashes?.[key] !== hashes[key]);
    if (keys.length === 0) return [];
    const hint =
      'Give these keys of `snapshots.offsite` the same values on all hosts, and reload the agents.';
    return [warn(ID, `${agent} has other off-site settings than ${own.agent}: ${keys.join(', ')}`, hint)];
  });
}
