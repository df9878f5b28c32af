import { expect, test } from 'vitest';
import { containerFacts, type ContainerFacts } from '../../../../src/formats/host/container-inspect.ts';
import { launchOnHost } from '../../../../src/host/discovery/launch/launch-on-host.ts';
import { findScriptObstacle } from '../../../../src/host/supervisor-kinds/container/start-obstacles.ts';

const SCRIPT = '/opt/bitnami/scripts/etcd/run.sh';
const THREE = 'ETCD_INITIAL_CLUSTER=a=http://a:2380,b=http://b:2380,c=http://c:2380';

function factsOf(command: string, variables: string[], mounted = '/bitnami/etcd'): ContainerFacts {
  const labels = {
    'com.docker.compose.service': 'store',
    'com.docker.compose.project.config_files': '/app/compose.yaml',
  };
  return containerFacts.parse({
    Name: '/app-store-1',
    Image: '0'.repeat(64),
    Path: '/opt/bitnami/scripts/etcd/entrypoint.sh',
    Args: command.split(' '),
    State: { Status: 'exited', Pid: 0, ExitCode: 0, StartedAt: '' },
    Config: { Env: variables, User: '1001', WorkingDir: '/', Labels: labels },
    Mounts: [{ Type: 'bind', Source: '/srv/etcd', Destination: mounted }],
    HostConfig: { NetworkMode: 'host', AutoRemove: false, RestartPolicy: { Name: 'always' } },
    NetworkSettings: {},
  });
}

test("Bitnami's script with several members gets the lines that skip it", () => {
  expect(findScriptObstacle(factsOf(SCRIPT, [THREE]), 'docker')).toContain(
    'in /app/compose.yaml:\n  services:\n    store:\n      command: etcd\nThen run `docker compose up --no-start store`',
  );
});

test('the new command keeps the configuration file and the flags, and loses the password', () => {
  const facts = factsOf(
    `${SCRIPT} --log-level=warn`,
    [THREE, 'ETCD_ROOT_PASSWORD=word'],
    '/opt/bitnami/etcd/conf',
  );
  expect(findScriptObstacle(facts, 'docker')).toMatch(
    /command: etcd --config-file \S+etcd.yaml '?--log-level=warn'?\nRemove ETCD_ROOT_PASSWORD/,
  );
});

test.each([
  ['one member', SCRIPT, []],
  ['one listed member', SCRIPT, ['ETCD_INITIAL_CLUSTER=a=http://a:2380']],
  ['the changed command', 'etcd', [THREE]],
  ['another script', '/start.sh', [THREE]],
])('%s is no obstacle', (_, command, variables) => {
  expect(findScriptObstacle(factsOf(command, variables), 'docker')).toBeUndefined();
});

test('a variable of a start script is not taken for a file of etcd', () => {
  const environment = {
    ETCD_DATA_DIR: '/data',
    ETCD_CONF_FILE: '/etcd.yaml',
    ETCD_PEER_TRUSTED_CA_FILE: '/ca.pem',
  };
  const launch = { argv: ['etcd'], environment, workingDirectory: '/' };
  expect(launchOnHost(launch, () => undefined).unmapped).toEqual(['/data', '/ca.pem']);
});
