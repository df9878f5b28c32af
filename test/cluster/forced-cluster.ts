import { expect } from 'vitest';
import { startEtcd } from '../support/etcd/etcd-process.ts';
import { loseMembers, PATIENT, putKeys, save, threeOf, type Scene } from './restore-scene.ts';

/** h1 misses writes, and goes on alone with `--force-new-cluster`. Returns a snapshot of the others. */
export async function forceLaggingMember(scene: Scene): ReturnType<typeof save> {
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 1, '/both/');
  await save(scene, h1);
  const pid = await lab.etcdPid(h1);
  await lab.stopAgent(h1, 'SIGKILL');
  await putKeys(h1, 200, '/late/');
  // etcd keeps only the entries whose commit is in the file, which the next entry writes. The last
  // one must change nothing: the database can keep its effect, and then no replay matches.
  await lab.ctl(h1, 'del', '/absent');
  process.kill(pid, 'SIGKILL');
  await expect.poll(() => lab.ctl(h2, 'put', '/lost', '1'), PATIENT).toBe('OK');
  await putKeys(h2, 2000, '/lost/');
  const lost = await save(scene, h2);
  await loseMembers(scene, [h2, h3]);
  {
    const flags = ['--name', h1.name, '--force-new-cluster'];
    await using forced = await startEtcd({
      dataDir: h1.dataDir,
      clientUrl: h1.clientUrl,
      peerUrl: h1.peerUrl,
      flags,
    });
    await forced.ctl('put', '/new', '1');
  }
  await lab.startAgent(h1);

  return lost;
}
