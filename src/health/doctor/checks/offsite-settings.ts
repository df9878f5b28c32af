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
  const advice = (from: string, to: string): string =>
    canJoin
      ? `run \`lifeboat invite\` on ${from}, and the printed command on ${to}`
      : `copy \`snapshots.offsite\` and its files from ${from} to ${to}, and reload the agent there`;
  const hosts = [own, ...peers];
  const source = hosts.find(({ hasStore }) => hasStore)?.agent;
  const without = hosts.filter(({ hasStore }) => !hasStore).map(({ agent }) => agent);
  if (source !== undefined && without.length > 0) {
    const found = `only some hosts have off-site settings. There are none on ${without.join(', ')}`;
    return [warn(ID, found, `To give them the same settings, ${advice(source, without.join(' and '))}.`)];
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
