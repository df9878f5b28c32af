import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkRejoin } from '../../../../../src/health/doctor/checks/supervisor.ts';
import { findEtcd, type DiscoveryOptions } from '../../../../../src/host/discovery/member/find-etcd.ts';
import { launchOfUnit } from '../../../../../src/host/supervisor-kinds/systemd/systemd-kind.ts';
import { joinLaunch } from '../../../../../src/recovery/rejoin/join-launch.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const VARIABLES = { ETCD_INITIAL_CLUSTER_STATE: 'new', OPTIONS: '--name m1  --pre-vote', IP: '10.0.0.1' };
const PRINTS_LAUNCH = `#!/bin/sh\npwd\nprintf '[%s]' "$0" "$@"\necho\nenv | grep ^ETCD_ | sort\n`;
let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
let etcd: string;

beforeAll(async () => {
  directory = await temporaryDirectory();
  etcd = await writeProgram('etcd', PRINTS_LAUNCH);
});
afterAll(() => directory[Symbol.asyncDispose]());

async function writeProgram(name: string, text: string): Promise<string> {
  const path = join(directory.path, name);
  await writeFile(path, text, { mode: 0o755 });
  return path;
}

/** A systemctl that shows a stopped unit. It prints a command without its quotes, as the real one does. */
async function unitWith(command: string, ...properties: string[]): Promise<DiscoveryOptions> {
  const variables = Object.entries({ ...VARIABLES, PATH: `${directory.path}:/usr/bin:/bin` });
  const lines = [
    'LoadState=loaded',
    `ExecStart={ path=/bin/sh ; argv[]=${command} ; ignore_errors=no ; }`,
    `Environment=${variables.map(([name, value]) => `"${name}=${value}"`).join(' ')}`,
    ...properties,
  ];
  const systemctl = await writeProgram('systemctl', `#!/bin/sh\ncat <<'END'\n${lines.join('\n')}\nEND\n`);
  return { systemctl, parseYaml: () => undefined, signal: new AbortController().signal };
}

test.each([
  'GOMAXPROCS=$(nproc) etcd',
  'GOMAXPROCS=`getconf _NPROCESSORS_ONLN` exec etcd --name "a  b" \'--x=$IP\' ""',
  'exec env ETCD_NAME=$(hostname -s) nice -n 5 etcd --listen-peer-urls=http://$IP:2380',
  'set -eu; ulimit -n 100; cd /usr && export ETCD_NAME=$HOSTNAME; etcd $OPTIONS 2>&1',
  'ETCD_NAME=hidden; N=a\\ b; ETCD_INITIAL_CLUSTER_STATE=existing; etcd --name="$N" $UNSET x$OPTIONS',
  'IP=other etcd --name $IP --data-dir ${UNSET:-/var/lib/etcd};',
])('the launch behind bash -c is what bash runs: %s', async (script) => {
  const { launch } = await findEtcd({ unit: 'etcd' }, await unitWith(`/bin/bash -c ${script}`));
  const env = { ...VARIABLES, PATH: `${directory.path}:/usr/bin:/bin` };
  const real = await execa('/bin/bash', ['-c', script], { env, extendEnv: false, cwd: '/', stdin: 'ignore' });
  const settings = Object.entries(launch.environment).filter(([name]) => name.startsWith('ETCD_'));
  expect([
    launch.workingDirectory,
    launch.argv.map((word) => `[${word}]`).join(''),
    ...settings.map(([name, value]) => `${name}=${value}`).toSorted(),
  ]).toEqual(real.stdout.split('\n'));
});

test('systemd expands the script before the shell does', async () => {
  const options = await unitWith('/usr/bin/env A=1 /bin/sh -ec IP=2; exec etcd --a=${IP} --b=$${IP}$$A');
  const { launch } = await launchOfUnit('etcd.service', options);
  expect(launch.argv).toEqual([etcd, '--a=10.0.0.1', '--b=21']);
});

test('the first start has no variable beside its flag, and no log file', async () => {
  const options = await unitWith('/bin/sh -c ETCD_INITIAL_CLUSTER=a etcd --log-outputs /var/log/etcd.log');
  const { launch } = await launchOfUnit('etcd.service', options);
  const { argv, environment } = joinLaunch(launch, { 'initial-cluster': 'b' }, '/unused');
  expect(argv).toEqual([etcd, '--initial-cluster=b']);
  expect(environment).toMatchObject({
    ETCD_INITIAL_CLUSTER: undefined,
    ETCD_INITIAL_CLUSTER_STATE: undefined,
  });
});

test.each([
  ['/bin/sh -c . /etc/etcd.env; etcd', '`. /etc/etcd.env`'],
  ['/bin/sh -c export $(cat /etc/etcd.env); etcd', '`$(cat /etc/etcd.env)`'],
  ['/bin/sh -c ETCD_NAME=$(cat /etc/name) etcd', '`$(cat /etc/name)`'],
  ['/bin/sh -c N=$(cat /etc/name); etcd --name $N', '`$(cat /etc/name)`'],
  ['/bin/sh -c etcd --data-dir $STATE_DIRECTORY', '`$STATE_DIRECTORY`'],
  ['/bin/sh -c etcd | logger', '`|`'],
  ['/bin/sh -c etcd &', '`&`'],
  ['/bin/sh -c etcd > $LOG', '`>`'],
  ['/bin/sh -c etcd "$@" sh --name a', '`$@"`'],
  ['/bin/sh -c etcd "a', 'an open quote'],
  ['/bin/bash -lc etcd', '`/bin/bash -lc`'],
  ['/bin/bash /opt/start.sh', '`/bin/bash /opt/start.sh`'],
  ['/usr/bin/env -i etcd', '`env -i`'],
])('%s stays unknown, and the refusal names the reason', async (command, part) => {
  const options = await unitWith(command);
  const message = expect.stringContaining(`cannot tell what ${part} does`) as string;
  await expect(launchOfUnit('etcd.service', options)).rejects.toMatchObject({
    code: 'JOIN_UNSUPPORTED',
    message,
  });
  await expect(findEtcd({ unit: 'etcd' }, options)).rejects.toMatchObject({
    code: 'ETCD_NOT_FOUND',
    message,
  });
});

test.each([
  ['exec etcd "$@"', undefined],
  ['exec etcd', 'ignores its arguments'],
  ['. /etc/etcd.env\nexec etcd "$@"', 'settings that conflict'],
  ['ETCD_INITIAL_CLUSTER_STATE=new exec etcd "$@"', 'settings that conflict'],
  ['docker run --env-file=/etc/etcd.env etcd "$@"', 'settings that conflict'],
])('a start script is used only if the flags of the first start count: %s', async (text, reason) => {
  const script = await writeProgram('start', `#!/bin/sh\n${text}\n`);
  const outcome = await launchOfUnit('etcd.service', await unitWith(script)).then(() => 'used', String);
  expect(outcome).toContain(reason ?? 'used');
});

test('a file that the agent cannot read is a reason to refuse, and doctor says what to do', async () => {
  const withoutKey = await unitWith(`${etcd} --peer-key-file ${directory.path}/missing.pem`);
  await expect(launchOfUnit('etcd.service', withoutKey)).rejects.toThrow(/cannot use \S+missing\.pem/);
  const options = await unitWith(etcd, `EnvironmentFiles=${directory.path} (ignore_errors=yes)`);
  const refusal = await launchOfUnit('etcd.service', options).then(() => undefined, String);
  expect(checkRejoin(refusal)).toMatchObject({
    status: 'warn',
    found: expect.stringContaining('cannot read the settings of etcd.service') as string,
    hint: expect.stringMatching(/^Let etcd's user read this file\./) as string,
  });
});
