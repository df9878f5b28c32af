import { execa } from 'execa';
import { randomUUID } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { openContainerSupervisor } from '../../../src/host/supervisor-kinds/container/container-supervisor.ts';
import { describeSupervisor } from '../../contract/supervisor-contract.ts';
import {
  etcdCommand,
  fixtureOf,
  type FixtureOptions,
  type SupervisorFixture,
} from '../../support/host/supervisor-fixtures.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';

const engine = process.env['ENGINE'] === 'docker' ? 'docker' : 'podman';

describeSupervisor({ kind: 'container', skipped: undefined, openFixture, restarts: true });

async function openFixture({ flags = [], settleMs = 200 }: FixtureOptions = {}): Promise<SupervisorFixture> {
  const scratch = await temporaryDirectory();
  const [name, dataDir] = [randomUUID(), join(scratch.path, 'etcd')];
  await mkdir(dataDir, { mode: 0o700 });
  const [, ...words] = await etcdCommand('/data');
  await execa(engine, [
    ...['create', `--name=${name}`, '--restart=always', '--network=host', `--volume=${dataDir}:/data`],
    ...['localhost/lab/etcd:lab', 'etcd', ...words, ...flags],
  ]);
  return fixtureOf({
    // The engine would restart each etcd that the fixture kills.
    directory: join(scratch.path, 'nothing'),
    openSupervisor: openContainerSupervisor,
    options: {
      container: { engine, name },
      dataDir,
      holdFile: join(scratch.path, 'hold'),
      settleMs,
      stopTimeoutSeconds: 20,
      startTimeoutSeconds: 30,
    },
    startByOthers: async () => {
      const refusals = async (): Promise<number> =>
        (await execa(engine, ['logs', name], { all: true })).all.split(
          /proxy has already|and proxy directories/,
        ).length;
      const before = await refusals();
      await execa(engine, ['start', name], { reject: false });
      await until('a start that etcd refuses', async () => (await refusals()) > before);
    },
    leaveStartHalfDone: () => rm(join(dataDir, 'proxy')),
    removeAll: async () => {
      await until('the removal', async () => !(await execa(engine, ['rm', '--force', name])).failed);
      await scratch[Symbol.asyncDispose]();
    },
  });
}
