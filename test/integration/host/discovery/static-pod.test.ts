import { existsSync } from 'node:fs';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa, execaSync } from 'execa';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import {
  findKeptEtcdctl,
  keepEtcdctl,
  keepEtcdProgram,
  programsDirOf,
} from '../../../../src/host/discovery/pods/kept-program.ts';
import { giveDataToPod } from '../../../../src/host/supervisor-kinds/static-pod/static-pod-supervisor.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { podText, writeFiles } from '../../../support/host/pod-files.ts';
import { LIFEBOAT } from '../../../support/lab-cluster.ts';
import type { LifeboatResult } from '../../../support/lifeboat-command.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
const NAMESPACES = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const mayUnshare = execaSync('unshare', [...NAMESPACES, 'true'], { reject: false }).exitCode === 0;

test('the copy of a running etcd outlasts it, is made again if it is damaged, and replaces old ones', async () => {
  await using state = await temporaryDirectory();
  await using etcd = await startEtcd();
  const version = /Version: (\S+)/.exec((await execa(etcdBinary('etcd'), ['--version'])).stdout)?.[1] ?? '';
  const pod = {
    stateDir: state.path,
    dataDir: etcd.dataDir,
    image: `registry.invalid/etcd:${version}-0`,
    listPids: () => Promise.resolve([etcd.pid]),
  };
  const directory = programsDirOf(state.path);
  await writeFiles(directory, { '3.0.1/etcd': '', '3.0.2/etcd': '', 'etcd-99999999-a.partial': '' });
  const [kept, same] = await Promise.all([keepEtcdProgram(pod, NEVER), keepEtcdProgram(pod, NEVER)]);
  expect([kept, same]).toEqual(Array(2).fill({ path: join(directory, version, 'etcd'), version }));
  expect((await readdir(directory)).sort()).toEqual([expect.stringMatching(/^3\.0\./), version]);
  await writeFile(kept.path, 'damaged');
  await keepEtcdProgram(pod, NEVER);
  expect((await execa(kept.path, ['--version'])).stdout).toContain(version);
  expect(await keepEtcdProgram({ ...pod, dataDir: join(state.path, 'unused') }, NEVER)).toEqual(kept);
  await keepEtcdctl(pod, NEVER);
  expect((await execa((await findKeptEtcdctl(state.path)) ?? '', ['version'])).stdout).toContain(version);
});

/** `named` starts a process that only has the name and the flags of a program. `contain` runs etcd as a runtime does. */
const PRELUDE = `set -e
ip link set lo up
named() { (exec -a "$1" sh -c 'touch started; sleep 600; :' "\${@:2}") >/dev/null 2>&1 &
  until rm started 2>/dev/null; do sleep 0.05; done; }
contain() {
  unshare --mount bash -ec 'mkdir -p root "$(dirname "$1")" data; touch "$1"; mount -t tmpfs tmpfs root; cd root
    for name in usr bin lib lib64 dev; do [ ! -e /$name ] || { mkdir $name; mount --rbind /$name $name; }; done
    mkdir -p etc var/lib/etcd pki; touch etc/hosts etcd
    mount --bind "../$1" etc/hosts; mount --bind ../data var/lib/etcd; mount --bind "$ETCD" etcd
    [ ! -e ../pki ] || mount --bind ../pki pki
    exec chroot . /etcd "\${@:2}"' bash "$@" >etcd.log 2>&1 &
  until grep -q 'ready to serve client requests' etcd.log 2>/dev/null; do kill -0 $!; sleep 0.05; done; }
lifeboat() { "$NODE" "$LIFEBOAT" --config "$PWD/config.yaml" "$@"; }
`;

/** Runs a script on a host that has no other processes and no network. */
async function onOwnHost(directory: string, script: string): Promise<LifeboatResult> {
  const env = { NODE: process.execPath, LIFEBOAT, ETCD: (await execa('which', [etcdBinary('etcd')])).stdout };
  return await execa('unshare', [...NAMESPACES, 'bash', '-c', PRELUDE + script], {
    cwd: directory,
    env,
    reject: false,
  });
}

const KUBELET = 'named kubelet --config "$PWD/kubelet.yaml"\n';
const ORDINARY_POD = 'pods/0b5e0c5e-3a8c-4f57-9d0e-5f0a8a4f1c11/etc-hosts';
const ON_LOOPBACK =
  '--listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://127.0.0.1:2380 --initial-advertise-peer-urls=http://127.0.0.1:2380 --initial-cluster=default=http://127.0.0.1:2380';
const FLAGS = [
  ...['--name=node1', '--data-dir=/var/lib/etcd', '--initial-cluster=node1=http://192.0.2.1:2380'],
  ...['--initial-advertise-peer-urls=http://192.0.2.1:2380', '--listen-peer-urls=http://127.0.0.1:2380'],
  ...['--listen-client-urls=https://127.0.0.1:2379', '--advertise-client-urls=https://127.0.0.1:2379'],
  ...[
    '--cert-file=/pki/server.crt',
    '--key-file=/pki/server.key',
    '--trusted-ca-file=/pki/ca.crt',
    '--client-cert-auth',
  ],
];

describe.skipIf(!mayUnshare)('on a host of its own (needs root)', () => {
  test('a static pod gives the same configuration while etcd runs, while it is down, and without data', async () => {
    await using scratch = await temporaryDirectory();
    const at = (name: string): string => join(scratch.path, name);
    await mkdir(at('pki'));
    await makeCertificates(at('pki'), ['server', 'healthcheck-client']);
    await writeFiles(scratch.path, {
      'kubelet.yaml': `staticPodPath: ${at('pods')}\nhealthzPort: 10999\n`,
      'pods/etcd.yaml': podText(['etcd', ...FLAGS], { '/var/lib/etcd': at('data'), '/pki': at('pki') }),
    });
    const { stdout, stderr } = await onOwnHost(
      scratch.path,
      `${KUBELET}contain kubelet/pods/d4a1c8f65136f5cf9b56e98b3cf9505d/etc-hosts ${FLAGS.join(' ')}
      draft() { lifeboat config init -o json; }
      echo [; draft; echo ,; kill $!; wait $! || true; draft; echo ,; rm -r data; draft; echo ]`,
    );
    expect(stderr + stdout).toMatch(/\]$/);
    const drafts = JSON.parse(stdout) as {
      yaml: string;
      found: string[];
      unknown: string[];
      open: unknown[];
    }[];
    for (const { yaml, open } of drafts) {
      expect(open).toEqual([]);
      expect(yaml).not.toContain('binary');
      expect(parse(yaml)).toMatchObject({
        agent: { name: 'node1' },
        etcd: {
          dataDir: at('data'),
          tls: { caFile: at('pki/ca.crt'), keyFile: at('pki/healthcheck-client.key') },
        },
        supervisor: {
          kind: 'static-pod',
          manifest: at('pods/etcd.yaml'),
          kubeletHealthUrl: 'http://127.0.0.1:10999/healthz',
        },
        mesh: { listen: '0.0.0.0:7400' },
        testRestore: {},
        snapshots: { include: ['pki/ca.crt', 'pki/ca.key', 'pods/etcd.yaml', 'kubelet.yaml'].map(at) },
      });
    }
    expect(drafts.map(({ found, unknown }) => unknown[0] ?? found.at(-1))).toEqual([
      'https://127.0.0.1:2379: the cluster has node1',
      `${at('data')}: the cluster has node1`,
      expect.stringContaining('the other nodes are unknown'),
    ]);
  });

  test.each([
    [
      'k3s',
      'named "/usr/local/bin/k3s server"',
      /SETUP_UNSUPPORTED.*k3s is not supported.*k3s etcd-snapshot/s,
    ],
    [
      'RKE2',
      'named kubelet --pod-manifest-path="$PWD/agent/pod-manifests"',
      /SETUP_UNSUPPORTED.*RKE2 is not supported.*rke2 etcd-snapshot/s,
    ],
    ['an ordinary pod', `contain ${ORDINARY_POD}`, /SETUP_UNSUPPORTED.*ordinary pod is not supported/s],
    [
      'another container',
      'contain containers/1/hosts',
      /SETUP_REFUSED.*container is not supported.*kind: command/s,
    ],
  ])('init refuses %s by name', async (_name, start, expected) => {
    await using scratch = await temporaryDirectory();
    await writeFiles(scratch.path, {
      'agent/pod-manifests/etcd.yaml': podText(['etcd'], { '/': scratch.path }),
    });
    const flags = start.startsWith('contain') ? ` ${ON_LOOPBACK}` : '';
    const { exitCode, stderr } = await onOwnHost(scratch.path, `${start}${flags}\nlifeboat init --dry-run`);
    expect({ exitCode, stderr }).toEqual({ exitCode: 3, stderr: expect.stringMatching(expected) as string });
  });

  test('the configuration for a container has the paths of the host, and not its program', async () => {
    await using scratch = await temporaryDirectory();
    const draftWith = async (dataDir: string) => {
      const start = `rm -f etcd.log; contain containers/1/hosts --data-dir=${dataDir} ${ON_LOOPBACK}`;
      const { stdout } = await onOwnHost(scratch.path, `named etcd\n${start}\nlifeboat config init -o json`);
      const { yaml, open } = JSON.parse(stdout) as { yaml: string; open: { key: string }[] };
      return { etcd: (parse(yaml) as { etcd: object }).etcd, open: open.map(({ key }) => key) };
    };
    const onVolume = await draftWith('/var/lib/etcd/one');
    expect(onVolume).toMatchObject({
      etcd: { dataDir: join(scratch.path, 'data/one') },
      open: ['supervisor'],
    });
    expect(onVolume.etcd).not.toHaveProperty('binary');
    expect((await draftWith('/in-the-image')).open).toContain('etcd.dataDir');
  });

  test('a process with the name and the data directory of the static pod gives no settings', async () => {
    await using scratch = await temporaryDirectory();
    const data = join(scratch.path, 'data');
    await writeFiles(scratch.path, {
      'kubelet.yaml': `staticPodPath: ${scratch.path}/pods\n`,
      'pods/etcd.yaml': podText(['etcd', '--name=real', '--data-dir=/data'], { '/data': data }),
    });
    const script = `${KUBELET}ETCD_NAME=false ETCD_DATA_DIR=${data} named etcd\nlifeboat config init`;
    const { stdout } = await onOwnHost(scratch.path, script);
    expect(parse(stdout)).toMatchObject({ etcd: { memberName: 'real', dataDir: data } });
  });

  test('with CRI-O and without a copy of etcd, doctor says how to provide the program', async () => {
    await using scratch = await temporaryDirectory();
    const manifest = join(scratch.path, 'pods/etcd.yaml');
    await writeFiles(scratch.path, {
      'kubelet.yaml': `staticPodPath: ${dirname(manifest)}\ncontainerRuntimeEndpoint: unix://${scratch.path}/crio.sock\n`,
      'pods/etcd.yaml': podText(['etcd', '--data-dir=/data'], { '/data': join(scratch.path, 'data') }),
      'config.yaml': `agent: {name: h1, stateDir: ${scratch.path}/state, controlSocket: ${scratch.path}/control.sock}
etcd: {memberName: default, peerUrls: ['http://localhost:2380'], dataDir: ${scratch.path}/data, endpoint: 'http://127.0.0.1:2379'}
supervisor: {kind: static-pod, manifest: ${manifest}}\n`,
    });
    // An ordinary pod is no source of the program, even if it writes to the configured data.
    const pod = `contain ${ORDINARY_POD} --data-dir=/var/lib/etcd ${ON_LOOPBACK}`;
    const { stdout } = await onOwnHost(scratch.path, `${KUBELET}${pod}\nlifeboat doctor`);
    expect(existsSync(programsDirOf(join(scratch.path, 'state')))).toBe(false);
    expect(stdout).toMatch(
      /fail +etcd\.binary .*only from containerd.*crio\.sock.*etcd 3\.6\.4.*set `etcd\.binary`/,
    );
    await rm(manifest);
    const missing = await onOwnHost(scratch.path, `${KUBELET}lifeboat config init`);
    expect(missing.stderr).toContain('has no manifest of etcd');
  });
});

test.runIf(process.geteuid?.() === 0)(
  'data that root wrote in a rejoin goes to the user of the pod',
  async () => {
    await using directory = await temporaryDirectory();
    const [manifest, dataDir] = [join(directory.path, 'etcd.yaml'), join(directory.path, 'data')];
    const pod = podText(['etcd'], {}, { securityContext: { runAsUser: 1234, runAsGroup: 99 } });
    await writeFiles(directory.path, { 'etcd.yaml': pod, 'data/member/snap/db': '' });
    await giveDataToPod({ manifest, dataDir });
    expect((await execa('find', [dataDir, '-printf', '%U:%G,'])).stdout).toBe('1234:99,'.repeat(4));
  },
);
