import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { HostLab } from './host-lab.ts';
import type { Host } from './host.ts';

/** How a tool leaves etcd on a host. */
export interface Installer {
  /** Absent if the package of the distribution has the unit. */
  readonly unit?: string;
  readonly settingsFile: string;
  readonly pki: string;
  readonly dataDir: string;
}

export const DEBIAN: Installer = {
  settingsFile: '/etc/default/etcd',
  pki: '/etc/etcd/pki',
  dataDir: '/var/lib/etcd/default',
};

/** With `etcd_deployment_type: host`. etcd runs as root, and its directories belong to the user etcd. */
export const KUBESPRAY: Installer = {
  unit: `User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
NotifyAccess=all
Restart=always
RestartSec=10s`,
  settingsFile: '/etc/etcd.env',
  pki: '/etc/ssl/etcd/ssl',
  dataDir: '/var/lib/etcd',
};

/** A shell starts etcd, and the data directory is also the working directory. */
export const AUTOBASE: Installer = {
  unit: `User=etcd
WorkingDirectory=/var/lib/etcd
EnvironmentFile=-/etc/etcd/etcd.conf
ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/local/bin/etcd"
Restart=on-failure
RestartSec=10`,
  settingsFile: '/etc/etcd/etcd.conf',
  pki: '/etc/etcd/tls',
  dataDir: '/var/lib/etcd',
};

/** The root file system of another distribution for all hosts. See tools/matrix/debian-11.sh. */
export const OTHER_ROOT = process.env['LIFEBOAT_HOST_ROOT'];

/** Gives a host a fresh disk and switches it on. */
export async function bootFresh({ place }: HostLab, host: Host): Promise<void> {
  await host.install();
  if (OTHER_ROOT !== undefined) {
    const script = `cd "$1" && umount root && mount -t overlay other -o "lowerdir=$2,upperdir=upper,workdir=work" root`;
    const disk = join(place.scratch, 'machines', host.name);
    await execa('nsenter', [
      '-t',
      String(place.pid),
      '-m',
      '-p',
      '--',
      'sh',
      '-c',
      script,
      'sh',
      disk,
      OTHER_ROOT,
    ]);
  }
  await host.boot();
}

/** Makes a CA, and one certificate for the servers and clients of all hosts. */
export async function makeCertificates(directory: string, hosts: readonly Host[]): Promise<void> {
  const names = ['127.0.0.1', ...hosts.map(({ address }) => address)].map((address) => `IP:${address}`);
  const request = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999';
  const script = `${request} -subj /CN=ca -keyout ca-key.pem -out ca.pem
    ${request} -subj /CN=member -keyout key.pem -out cert.pem -CA ca.pem -CAkey ca-key.pem \
      -addext basicConstraints=CA:FALSE -addext subjectAltName=${names.join(',')}`;
  await execa('bash', ['-ec', script], { cwd: directory });
}

/** Writes unit, settings and certificates of etcd, and enables the unit. Does not start it. */
export async function installEtcd(
  host: Host,
  { unit, settingsFile, pki, dataDir }: Installer,
  { members, certificates }: { readonly members: readonly Host[]; readonly certificates: string },
): Promise<void> {
  for (const name of ['ca.pem', 'cert.pem', 'key.pem'])
    await host.write(`${pki}/${name}`, await readFile(join(certificates, name)), { mode: 0o600 });
  const tls = {
    CLIENT_CERT_AUTH: 'true',
    TRUSTED_CA_FILE: `${pki}/ca.pem`,
    CERT_FILE: `${pki}/cert.pem`,
    KEY_FILE: `${pki}/key.pem`,
  };
  const settings = Object.entries({
    NAME: host.name,
    DATA_DIR: dataDir,
    LISTEN_CLIENT_URLS: `https://${host.address}:2379,https://127.0.0.1:2379`,
    ADVERTISE_CLIENT_URLS: `https://${host.address}:2379`,
    LISTEN_PEER_URLS: `https://${host.address}:2380`,
    INITIAL_ADVERTISE_PEER_URLS: `https://${host.address}:2380`,
    INITIAL_CLUSTER: members.map(({ name, address }) => `${name}=https://${address}:2380`).join(','),
    INITIAL_CLUSTER_STATE: 'new',
    INITIAL_CLUSTER_TOKEN: 'installers',
    ...tls,
    ...Object.fromEntries(Object.entries(tls).map(([key, value]) => [`PEER_${key}`, value])),
  });
  await host.write(settingsFile, settings.map(([key, value]) => `ETCD_${key}="${value}"\n`).join(''));
  if (unit !== undefined) {
    const text = `[Service]\nType=notify\n${unit}\n[Install]\nWantedBy=multi-user.target\n`;
    await host.write('/etc/systemd/system/etcd.service', text);
    await host.run('mv', '/usr/bin/etcd', '/usr/local/bin/etcd');
  }
  await host.shell(`
    install -d -o etcd -g etcd -m 700 ${dataDir} ${pki}
    chown etcd ${pki}/*
    systemctl daemon-reload
    systemctl enable etcd`);
}

/** As polkit 0.105: it reports this version, and no rule in JavaScript has an effect. Needs the installed package. */
export async function imitateOldPolkit(host: Host): Promise<void> {
  await host.write('/usr/local/bin/pkaction', '#!/bin/sh\necho pkaction version 0.105\n', { mode: 0o755 });
  await host.run('rm', '/usr/share/polkit-1/rules.d/50-etcd-lifeboat.rules');
}

/** As systemd 239 at its worst: it reports this version, and each message of `systemd-notify` is lost. */
export async function imitateOldSystemd(host: Host): Promise<void> {
  const systemctl =
    '#!/bin/sh\n[ "$1" = --version ] || exec /bin/systemctl "$@"\necho "systemd 239 (239-82.el8)"\n';
  await host.write('/usr/local/bin/systemctl', systemctl, { mode: 0o755 });
  await host.write('/usr/local/bin/systemd-notify', '#!/bin/sh\n', { mode: 0o755 });
}
