import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { until } from '../../support/until.ts';
import type { HostLab } from '../host-lab.ts';
import { statusOf } from '../host-scene.ts';
import { PATIENT, type Host } from '../host.ts';
import { Operator } from '../set-up-cluster.ts';
import { inBrackets } from '../why-no-hosts.ts';
import {
  COMPOSE,
  deleteVolumeInHome,
  loseAllHosts,
  setUpThreeOnOneHost,
  type ComposeScene,
} from './compose-stories.ts';
import {
  advisedCommand,
  expectGreen,
  IMAGE,
  openContainerLab,
  reportOnFailure,
  USER,
  whyNoContainers,
  type Engine,
} from './container-lab.ts';

const ENGINES: readonly Engine[] = ['podman', 'docker'];
/** As in the compose file of APISIX. */
const SETTINGS = `--user ${USER} --env ETCD_DATA_DIR=/bitnami/etcd/data --env ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 --env ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379`;
const VOLUME = '--volume etcd_data:/bitnami/etcd';

/** The image has no shell. */
const SCRIPTED =
  '--volume /usr/bin/dash:/bin/sh:ro --volume /usr/bin/sleep:/usr/local/bin/sleep:ro --volume /root/start.sh:/start.sh:ro';
/** As Bitnami's script does with a root password. */
const TRIAL_SCRIPT = '#!/bin/sh\netcd & sleep 3; kill $!; wait; exec etcd\n';

const reason = whyNoContainers();

describe.skipIf(reason !== undefined).each(ENGINES)(`one member in %s${inBrackets(reason)}`, (engine) => {
  const onPodman = engine === 'podman' ? test : variant;
  const onDocker = engine === 'docker' ? test : variant;
  const operator = new Operator();
  let lab: HostLab;
  let host: Host;
  let volume = '';
  const address = (): Promise<string> =>
    host.run(engine, 'inspect', '--format={{.NetworkSettings.IPAddress}}', 'etcd');
  const ctl = async (...words: string[]): Promise<string> =>
    await host.run('etcdctl', `--endpoints=${await address()}:2379`, ...words);
  const create = async (options: string, command = ''): Promise<void> => {
    await host.try(engine, 'rm', '--force', 'etcd');
    await host.shell(`${engine} run --detach --name etcd ${options} ${IMAGE} ${command}`);
  };
  const untilServing = (): Promise<void> => until('etcd', async () => (await ctl('get', 'none')) === '');

  beforeAll(async () => {
    lab = await openContainerLab([engine]);
    [host] = lab.hosts as [Host];
    volume = await host.shell(
      `${engine} volume create etcd_data >&2; ${engine} volume inspect --format '{{.Mountpoint}}' etcd_data`,
    );
    await host.run('chown', USER, volume);
  });
  afterAll(() => lab[Symbol.asyncDispose]());

  onPodman('init refuses data on no volume, and a container that a stop removes', async () => {
    for (const [options, why] of [
      [`${SETTINGS} --user 0`, 'on no volume'],
      [`${SETTINGS} ${VOLUME} --rm`, '(--rm)'],
    ] as const) {
      await create(options);
      await untilServing();
      expect(await host.lifeboat('init', '--yes')).toMatchObject({
        exitCode: 3,
        stderr: expect.stringContaining(why) as unknown,
      });
    }
    await host.run(engine, 'rename', 'etcd', 'removed');
    await host.run(engine, 'stop', 'removed');
  });

  test('after init alone, the advised command brings back each key of an emptied volume', async () => {
    reportOnFailure([host], operator);
    await create(`${SETTINGS} ${VOLUME} --restart always`);
    await untilServing();
    await operator.type(host, 'lifeboat init');
    await expectGreen(host);
    for (const key of ['a', 'b', 'c']) await ctl('put', key, 'before');
    await host.shell(
      `etcdctl --endpoints=${await address()}:2379 put last write; rm -rf ${volume}/*; pkill -KILL --uid 1001 etcd`,
    );
    await expect.poll(async () => (await statusOf(host)).etcd.problem, PATIENT).toMatch(/lost its data/);

    // The engine can have been stopped before it made the directory again.
    await host.shell(`install --directory --owner 1001 --group 1001 --mode 700 ${volume}/data`);
    await expect.poll(() => host.run('ls', `${volume}/data`), PATIENT).toContain('proxy');
    // As `compose up --force-recreate`.
    await create(`${SETTINGS} ${VOLUME} --restart always`);
    await expect.poll(() => host.shell(`${engine} logs etcd 2>&1`), PATIENT).toMatch(/proxy/);
    await operator.type(host, await advisedCommand(host, 'restore run'));
    expect((await ctl('get', '', '--prefix')).split('\n').join(' ')).toBe(
      'a before b before c before last write',
    );
    expect(
      await host.shell(`find ${volume}/data/member ! -uid 1001; ls ${volume}/data | grep proxy || true`),
    ).toBe('');
  });

  onDocker('etcd stays stopped while the operator copies its data back, and afterwards', async () => {
    reportOnFailure([host], operator);
    await host.shell(`${engine} stop etcd; mv ${volume}/data ${volume}/old`);
    await expect.poll(async () => (await statusOf(host)).fence?.whyNotHeld, PATIENT).toMatch(/not exist/);
    await host.shell(`cp -a --no-target-directory ${volume}/old ${volume}/data; rm -r ${volume}/old`);
    await expect.poll(async () => (await statusOf(host)).fence, PATIENT).toBeUndefined();
    expect((await statusOf(host)).etcd.problem).toBe(`etcd is stopped. Next: ${engine} start etcd`);
    await host.run(engine, 'start', 'etcd');
    await untilServing();
    expect(await ctl('get', 'last', '--print-value-only')).toBe('write');
  });

  onDocker(
    "a restore waits for the etcd that follows a script's trial, and refuses Bitnami's cluster",
    async () => {
      reportOnFailure([host], operator);
      await host.write('/root/start.sh', TRIAL_SCRIPT, { mode: 0o755 });
      await host.shell(`
      ${engine} rm --force etcd
      ${engine} create --name etcd ${SETTINGS} ${VOLUME} --env ETCD_INITIAL_CLUSTER=a=http://a:2380,b=http://b:2380 \\
        ${IMAGE} /opt/bitnami/scripts/etcd/run.sh`);
      expect(await host.lifeboat('restore', 'plan')).toMatchObject({
        exitCode: 3,
        stderr: expect.stringMatching(/command: etcd\n.*compose up --no-start/) as unknown,
      });

      await create(`${SETTINGS} ${VOLUME} ${SCRIPTED} --restart always`, '/start.sh');
      const isEtcdFirst = async (): Promise<boolean> =>
        (await host.shell(`cat /proc/$(${engine} inspect --format '{{.State.Pid}}' etcd)/comm`)) === 'etcd';
      await until('the end of the trial', isEtcdFirst);
      await untilServing();
      await operator.type(host, 'lifeboat snapshot save');
      await operator.type(host, 'lifeboat restore run --snapshot latest --discard-current');
      expect(await isEtcdFirst()).toBe(true);
      expect(await ctl('get', 'a', '--print-value-only')).toBe('before');
      await create(`${SETTINGS} ${VOLUME} --restart always`);
      await untilServing();
    },
  );

  onPodman('init refuses another container than that of the configuration', async () => {
    expect(await host.lifeboat('init', '--yes', '--container', 'other')).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining('is for the container etcd') as unknown,
    });
  });

  onPodman('the agent follows a new address, and runs the program of the image without root', async () => {
    reportOnFailure([host], operator);
    const before = await address();
    await host.shell(
      `${engine} stop etcd; ${engine} run --detach --name neighbour ${IMAGE} etcd gateway start; ${engine} start etcd`,
    );
    expect(await address()).not.toBe(before);
    await untilServing();
    await ctl('put', 'moved', 'yes');
    await operator.type(host, 'lifeboat snapshot save');
    const users = await host.shell(`
      lifeboat snapshot test-restore >&2 &
      while kill -0 $!; do ps -C etcd -o uid=,args= | awk '/--name=temporary/ { print $1 }'; done | sort -u
      wait $!`);
    expect(users).toBe('65529');
    await expectGreen(host);
  });

  onPodman(
    'a unit that runs the container stays the supervisor, and an empty etcd beside it is stopped',
    async () => {
      reportOnFailure([host], operator);
      await host.write(
        '/etc/systemd/system/kolla-etcd.service',
        `[Service]\nExecStart=/usr/bin/${engine} start -a etcd\nExecStop=/usr/bin/${engine} stop etcd\nRestart=always\n`,
      );
      await host.shell(`
      systemctl stop lifeboat; rm /etc/etcd-lifeboat/config.yaml; ${engine} stop etcd; ${engine} rm --force etcd neighbour
      ${engine} create --name etcd ${SETTINGS} ${VOLUME} ${IMAGE}; systemctl start kolla-etcd`);
      await untilServing();
      expect(await operator.type(host, 'lifeboat init --verbose')).toMatch(
        /kind: systemd\s+unit: kolla-etcd.service\s+container:/,
      );
      await operator.type(host, 'lifeboat snapshot save');
      // As a restart policy does at boot, before the unit and the agent.
      await host.shell(
        `systemctl stop lifeboat kolla-etcd; rm -r ${volume}/data/member; ${engine} start etcd`,
      );
      await untilServing();
      await host.run('systemctl', 'start', 'lifeboat');
      await expect.poll(async () => (await statusOf(host)).etcd.problem, PATIENT).toMatch(/lost its data/);
      await operator.type(host, await advisedCommand(host, 'restore run'));
      expect(await ctl('get', 'moved', '--print-value-only')).toBe('yes');
      expect(await host.unit('kolla-etcd', 'ActiveState')).toBe('active');
    },
  );

  onPodman('containers fulfil the contract of a supervisor', async () => {
    const script = `
      systemctl stop lifeboat; systemctl start ${engine}.socket; cd /srv/lab/checkout
      ENGINE=${engine} PATH=/srv/lab:$PATH LIFEBOAT_ETCD_BIN=/srv/lab/bin NO_COLOR=1 node node_modules/vitest/vitest.mjs run \\
        --configLoader runner --config test/kubernetes/on-host/vitest.config.ts container.on-host`;
    expect(await host.shell(script)).toMatch(/Tests +\d+ passed/);
  });
});

const whyNoCompose = reason ?? (COMPOSE === undefined ? 'needs docker-compose' : undefined);

// The gate has no Compose. It tests the fence and a recovery from the bucket without it.
if (RUNS_ALL)
  describe.skipIf(whyNoCompose !== undefined)(`with Compose${inBrackets(whyNoCompose)}`, () => {
    let scene: ComposeScene;
    beforeAll(async () => {
      const lab = await openContainerLab(['docker']);
      const [host] = lab.hosts as [Host];
      scene = { lab, host, operator: new Operator() };
    });
    afterAll(() => scene.lab[Symbol.asyncDispose]());

    test('a unit that removes the container is refused, and a deleted volume in a home directory comes back', async () => {
      reportOnFailure([scene.host], scene.operator);
      expect(await deleteVolumeInHome(scene)).toBe('key\nkept');
    });

    test('three members in one project get backups only, and no commands for other hosts', async () => {
      reportOnFailure([scene.host], scene.operator);
      const [refusal, done] = await setUpThreeOnOneHost(scene);
      expect(refusal).toMatch(/SETUP_UNSUPPORTED.*--backups-only/);
      expect(done).not.toMatch(/^ +lifeboat join /m);
    });

    test('the page brings back the keys when all hosts are gone', async () => {
      reportOnFailure([scene.host], scene.operator);
      expect(await loseAllHosts(scene)).toBe('key\nkept');
    });
  });
