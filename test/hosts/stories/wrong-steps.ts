import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { expect } from 'vitest';
import type { Host } from '../host.ts';
import { joinCommandFor, Operator } from '../set-up-cluster.ts';
import type { ThreeHosts } from './cluster.ts';
import { expectOffered, followHints, type Step } from './hints.ts';
import { KIT_PATHS, type Site } from './site.ts';

const CONFIG = '/etc/etcd-lifeboat/config.yaml';
const INVITE = 'lifeboat invite';

/**
 * Two hosts have lost their disks, and are off. An operator without the runbook takes each wrong first step, and then types
 * only what the output offers, until the cluster is restored.
 */
export async function leadOutOfWrongSteps(site: Site, [survivor, second, third]: ThreeHosts): Promise<void> {
  const operator = new Operator(site.transcript);
  const follow = (first: Step, ...hinted: Step[]): Promise<string> => followHints(operator, first, ...hinted);
  const join = async (host: Host, invited: string): Promise<string> => {
    expect(invited).toContain('--s3-credentials FILE');
    return await operator.type(
      host,
      `${joinCommandFor(host, invited)} --s3-credentials ${KIT_PATHS.CREDENTIALS}`,
    );
  };
  const oldConfig = await readFile(third.pathOnDisk(CONFIG));
  await Promise.all([second, third].map((host) => site.installHost(host)));

  // These change nothing, so each is a first step. They end with the same kind of token as the later ones.
  const fromDoctor = (host: Host): [Step, ...Step[]] => [
    [host, 'lifeboat doctor'],
    [host, 'lifeboat init'],
    [survivor, INVITE],
  ];
  const invitations = [
    await follow(...fromDoctor(second)),
    await follow([second, 'lifeboat status'], ...fromDoctor(second)),
    await follow([second, 'lifeboat member rejoin'], ...fromDoctor(second)),
    await follow([second, 'lifeboat init'], [survivor, INVITE]),
    await follow([survivor, INVITE]),
  ];
  expect(existsSync(second.path(CONFIG))).toBe(false);
  for (const invited of invitations) expect(invited).toContain(`# on ${second.fqdn}`);
  const replaceKey = `${INVITE} ${second.fqdn} --replace-key`;
  await join(second, await follow([survivor, 'lifeboat restore plan'], [survivor, replaceKey]));

  await third.write(CONFIG, oldConfig);
  await join(
    third,
    await follow([third, 'systemctl start lifeboat || lifeboat status'], ...fromDoctor(third)),
  );

  await Promise.all([second, third].map((host) => site.installHost(host)));
  const usedToken = joinCommandFor(second, site.firstOutput);
  await join(second, await follow([second, usedToken], [survivor, INVITE]));
  // Without a terminal, it does not ask about the keys.
  const plainToken = joinCommandFor(third, await survivor.shell(INVITE));
  const joined = await join(third, await follow([third, plainToken], [survivor, INVITE]));

  const restore: Step = [third, 'lifeboat restore run'];
  expectOffered({ host: third, stdout: joined }, restore);
  // With the log, it has the last write of the survivor, which no snapshot has.
  await operator.type(...restore);
}
