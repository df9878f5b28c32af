import { basename, dirname } from 'node:path';
import { lookAt } from '../../../base/disks/directory-access.ts';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { encryptionConfig, type EncryptionConfig } from '../../../formats/snapshot/encryption-keys.ts';
import { parseKubernetesFile } from '../../config/of-etcd/etcd-config-file.ts';
import { hostPathOf, type PodContainer } from './pod-manifest.ts';
import { readStaticPod } from './static-pods.ts';

const FLAG = '--encryption-provider-config';

/** What the next start of an API server reads. */
export interface ApiServerKeys {
  /** On the host. Missing if the API server does not have the flag. */
  readonly configFile?: string;
  /** Missing also if the file does not exist. */
  readonly config?: EncryptionConfig;
}

/**
 * Reads the encryption configuration of the API server among some static pods, also of a parked one.
 *
 * @returns `undefined` if none of them is an API server.
 * @throws {AgentError} `FILE_UNREADABLE`, `DIRECTORY_UNRESPONSIVE`. No message has content of the file.
 */
export async function readApiServerKeys(manifests: readonly string[]): Promise<ApiServerKeys | undefined> {
  for (const manifest of manifests) {
    const containers = (await readStaticPod(manifest))?.containers ?? [];
    const server = containers.find(({ argv: [program = ''] }) => basename(program) === 'kube-apiserver');
    if (server !== undefined) return await keysOf(server, manifest);
    if (containers.some(({ argv }) => argv.some((word) => word.includes(FLAG))))
      throw new AgentError('FILE_UNREADABLE', `${manifest} starts the API server through another program`);
  }
  return undefined;
}

/** @returns `undefined` if the text is something else. */
export function parseEncryptionConfig(text: string, path: string): EncryptionConfig | undefined {
  if (!text.includes('EncryptionConfiguration')) return undefined;
  try {
    return encryptionConfig.safeParse(parseKubernetesFile(text, path)).data;
  } catch {
    return undefined;
  }
}

async function keysOf(server: PodContainer, manifest: string): Promise<ApiServerKeys> {
  const inPod = valueOfFlag(server.argv);
  if (inPod === '') return {};
  const configFile = hostPathOf(server, inPod);
  if (configFile === undefined)
    throw new AgentError('FILE_UNREADABLE', `no hostPath volume of ${manifest} has ${inPod}`);
  const text = await lookAt(dirname(configFile), () =>
    ifPresent(readInputText(configFile, MAX_SETTINGS_BYTES)).catch((cause: unknown) => {
      throw new AgentError('FILE_UNREADABLE', `cannot read ${configFile}: ${messageOf(cause)}`, { cause });
    }),
  );
  if (text === undefined) return { configFile };
  const config = parseEncryptionConfig(text, configFile);
  if (config !== undefined) return { configFile, config };
  throw new AgentError('FILE_UNREADABLE', `${configFile} is not a valid EncryptionConfiguration`);
}

/** The last one counts. Empty without the flag. */
function valueOfFlag(argv: readonly string[]): string {
  const index = argv.findLastIndex((word) => word === FLAG || word.startsWith(`${FLAG}=`));
  const word = argv[index] ?? '';
  return word === FLAG ? (argv[index + 1] ?? '') : word.slice(FLAG.length + 1);
}
