import { expect } from 'vitest';
import { PATIENT, type Host } from '../host.ts';

const UNIT = 'lifeboat-heartbeat';
const SERVER = `https.createServer({ key: fs.readFileSync('/run/monitor.key'), cert: fs.readFileSync('/run/monitor.pem') },
  (request, response) => fs.appendFile('/run/calls', request.url, () => response.end())).listen(8099, '127.0.0.1')`;

/** Expects that the timer calls a server on this host, and no longer after `damage`. */
export async function expectHeartbeatUntil<T>(host: Host, damage: () => Promise<T>): Promise<T> {
  const journal = async (): Promise<string> => await host.run('journalctl', `--unit=${UNIT}`, '--output=cat');
  expect(await host.unit(`${UNIT}.timer`, 'UnitFileState')).toBe('disabled');
  await host.write('/etc/etcd-lifeboat/heartbeat-url', 'https://localhost:8099/s3cret\n', { mode: 0o600 });
  await host.shell(`
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout /run/monitor.key -out /run/monitor.pem
    systemd-run --unit=monitor /usr/lib/etcd-lifeboat/node -e "${SERVER}"
    cd /run/systemd/system
    mkdir ${UNIT}.timer.d ${UNIT}.service.d
    printf '[Timer]\\nOnActiveSec=1ms\\nOnUnitInactiveSec=2s\\n' > ${UNIT}.timer.d/soon.conf
    printf '[Service]\\nEnvironment=NODE_EXTRA_CA_CERTS=/run/monitor.pem\\n' > ${UNIT}.service.d/ca.conf
    systemctl enable --now ${UNIT}.timer`);
  await expect.poll(journal, PATIENT).toContain('Called the URL.');
  expect(await host.run('cat', '/run/calls')).toContain('/s3cret');

  const result = await damage();
  await expect.poll(journal, PATIENT).toMatch(/Called the URL[^]*The agent does not answer[^]*status=1/);
  expect(await journal()).not.toContain('s3cret');
  await host.shell(`systemctl disable --now ${UNIT}.timer; systemctl stop monitor`);
  return result;
}
