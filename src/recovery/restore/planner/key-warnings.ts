import { join } from 'node:path';
import { shellWord } from '../../../base/text/shell-word.ts';
import { formatList } from '../../../base/text/units.ts';
import { resourceName, shownName } from '../../../etcd/kubernetes/resources.ts';
import {
  NO_ENCRYPTION,
  type HostKeys,
  type SnapshotEncryption,
} from '../../../formats/snapshot/encryption-keys.ts';

export type KeysOfHost = HostKeys & { readonly agent: string };

interface Snapshot extends SnapshotEncryption {
  readonly id: string;
  /** The host that reported the needs. */
  readonly holder: string;
}

const MAX_WARNINGS = 16;
const MAX_LENGTH = 8192;
const MAX_RESOURCES = 3;
const FILES_DIRECTORY = '/root/snapshot-files';

/** Returns a warning for each key that an API server lacks, and for each host whose keys are unknown. */
export function keyWarnings(snapshot: Snapshot, hosts: readonly KeysOfHost[]): string[] {
  const keys = [...new Set(snapshot.needs.map(({ key }) => key))];
  const lacked = keys.flatMap((key) => warningOf(key, snapshot, hosts) ?? []).slice(0, MAX_WARNINGS);
  const needed = keys.filter((key) => key !== NO_ENCRYPTION).slice(0, MAX_WARNINGS);
  const unknown = hosts.flatMap(({ agent, unknown: why }) =>
    why === undefined || needed.length === 0
      ? []
      : [`The snapshot needs ${formatList(needed.map(keyName))}. The keys of ${agent} are unknown: ${why}.`],
  );
  return [...lacked, ...unknown].map((warning) => warning.slice(0, MAX_LENGTH));
}

export function unknownNeedsWarning(problem: string): string {
  const unknown = 'It is unknown whether the API servers have the encryption keys that the snapshot needs';
  return `${unknown}: ${problem}.`.slice(0, MAX_LENGTH);
}

function warningOf(key: string, snapshot: Snapshot, hosts: readonly KeysOfHost[]): string | undefined {
  const lackedBy = ({ has }: KeysOfHost): SnapshotEncryption['needs'] =>
    snapshot.needs.filter((need, index) => need.key === key && has !== undefined && has[index] !== 'yes');
  const lacking = hosts.filter((host) => lackedBy(host).length > 0);
  if (lacking.length === 0) return undefined;
  const needs = lacking.flatMap(lackedBy);
  const subject = `The snapshot's ${resourcesText(needs.map(({ path }) => path))}`;
  const lack = `${formatList(lacking.map(({ agent }) => agent))} ${lacking.length === 1 ? 'lacks' : 'lack'}`;
  const before = `Before the restore, add it to ${placesText(lacking)}.`;
  if (key === NO_ENCRYPTION)
    return `${subject} are not all encrypted. They need the provider \`identity\`, which ${lack}. ${before}`;
  const withOtherSecret = lacking.filter(({ has = [] }) =>
    snapshot.needs.some((need, index) => need.key === key && has[index] === 'other-secret'),
  );
  const source = hosts.find((host) => host.has !== undefined && !lacking.includes(host));
  return [
    `${subject} need ${keyName(key)}, which ${lack}.`,
    ...(withOtherSecret.length === 0
      ? []
      : [
          `On ${formatList(withOtherSecret.map(({ agent }) => agent))}, a key of that name has another secret.`,
        ]),
    'An API server without it cannot read them, and may not become ready.',
    before,
    sourceText(snapshot, source, needs.find(({ includedIn }) => includedIn !== undefined)?.includedIn),
  ].join(' ');
}

function sourceText(
  { id, holder }: Snapshot,
  host: KeysOfHost | undefined,
  included: string | undefined,
): string {
  if (host?.configFile !== undefined) return `${host.agent} has it in ${host.configFile}.`;
  if (included === undefined) return `The files of the snapshot on ${holder} do not have it.`;
  const command = `lifeboat snapshot restore-files ${shellWord(id)} --to ${shellWord(FILES_DIRECTORY)}`;
  return `After \`${command}\` on ${holder}, it is in ${join(FILES_DIRECTORY, included)}.`;
}

function placesText(hosts: readonly KeysOfHost[]): string {
  const places = hosts.map(
    ({ configFile }) => configFile ?? 'a file for `--encryption-provider-config` of kube-apiserver',
  );
  if (new Set(places).size === 1) return `${places[0] ?? ''} there`;
  return formatList(hosts.map(({ agent }, index) => `${places[index] ?? ''} on ${agent}`));
}

/** For example `the key key1 (aesgcm)`. */
function keyName(key: string): string {
  const [provider = '', version = '', name = ''] = key.split(':').map(shownName);
  return provider === 'kms' ? `the KMS provider ${name} (${version})` : `the key ${name} (${provider})`;
}

function resourcesText(paths: readonly string[]): string {
  const names = [...new Set(paths)]
    .sort((a, b) => Number(b === 'secrets') - Number(a === 'secrets'))
    .map((path) => (path === 'secrets' ? 'Secrets' : resourceName({ path, type: undefined })));
  return formatList(
    names.length > MAX_RESOURCES ? [...names.slice(0, MAX_RESOURCES), 'other objects'] : names,
  );
}
