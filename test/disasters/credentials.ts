import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makeCertificates, makeNamelessCertificate } from '../support/certificates.ts';
import type { LabOptions } from '../support/lab-cluster.ts';
import { ROOT_PASSWORD, type ClientTls } from './gateway.ts';
import type { Scenario } from './scenario.ts';

/** How the agents and the client log in to etcd. Each agent has its own files. */
export interface Credentials {
  readonly lab: Pick<LabOptions, 'clientTls'>;
  readonly client?: ClientTls;
  /** Returns the keys for the section `etcd` of an agent. */
  configOf(host: string): Record<string, unknown>;
  /** Writes the files of an agent: those that etcd accepts, or others. */
  write(host: string, areValid: boolean): Promise<void>;
}

export async function makeCredentials(login: Scenario['login'], directory: string): Promise<Credentials> {
  if (login === 'none') return { lab: {}, configOf: () => ({}), write: () => Promise.resolve() };
  if (login === 'certificates') return await certificatesIn(directory);
  const fileOf = (host: string): string => join(directory, `${host}.password`);
  return {
    lab: {},
    configOf: (host) => ({ auth: { user: 'root', passwordFile: fileOf(host) } }),
    write: (host, areValid) =>
      writeFile(fileOf(host), areValid ? ROOT_PASSWORD : 'outdated', { mode: 0o600 }),
  };
}

async function certificatesIn(directory: string): Promise<Credentials> {
  const [ours, foreign] = [join(directory, 'our-ca'), join(directory, 'foreign-ca')];
  for (const place of [ours, foreign]) {
    await mkdir(place);
    await makeCertificates(place, ['root']);
  }
  const caFile = join(ours, 'ca.crt');
  const nameless = await makeNamelessCertificate(ours);
  const fileOf = (host: string, ending: string): string => join(directory, `${host}.${ending}`);
  return {
    lab: { clientTls: { caFile, ...nameless } },
    client: {
      ca: await readFile(caFile),
      cert: await readFile(nameless.certFile),
      key: await readFile(nameless.keyFile),
    },
    configOf: (host) => ({ tls: { caFile, certFile: fileOf(host, 'crt'), keyFile: fileOf(host, 'key') } }),
    write: async (host, areValid) => {
      for (const ending of ['crt', 'key'])
        await copyFile(join(areValid ? ours : foreign, `root.${ending}`), fileOf(host, ending));
    },
  };
}
