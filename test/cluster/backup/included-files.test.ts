import { execa } from 'execa';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { DoctorReport } from '../../../src/formats/status/doctor-report.ts';
import { makeCertificates } from '../../support/certificates.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, PATIENT, putKeys } from '../restore-scene.ts';

const SECRET = 'the key of the CA, 30 bytes...';

test('a peer gets the included files with its copy, and no output or log has their content', async () => {
  await using keys = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(keys.path, ['h1', 'h2']);
  const [key, absent] = [join(keys.path, 'included.key'), join(keys.path, 'absent')];
  await writeFile(key, SECRET);
  await using scene = await openHealthyScene({
    hosts: 2,
    overrides: ({ name }) => ({ snapshots: { copies: 1, include: name === 'h1' ? [key, absent] : [] } }),
    configure: ({ mesh = {}, ...config }, { name }) => {
      const peers = (mesh['peers'] as { url: string }[]).map((peer) => ({
        ...peer,
        url: peer.url.replace('ws:', 'wss:'),
      }));
      return { ...config, mesh: { listen: mesh['listen'], peers, tls: { caFile, ...certs[name] } } };
    },
  });
  const { lab } = scene;
  const [h1, h2] = [lab.host(0), lab.host(1)];
  await putKeys(h1, 10);

  const saved = await lab.cli(h1, 'snapshot', 'save');
  expect(saved).toMatchObject({
    exitCode: 0,
    stdout: expect.stringMatching(/included files +1\b/) as string,
    stderr: expect.stringContaining(`the snapshot lacks ${absent}: it does not exist`) as string,
  });
  const [, id = ''] = /^saved (\S+)/.exec(saved.stdout) ?? [];
  const fileOn = ({ directory }: LabHost): string => join(directory, 'state/snapshots', id, 'files.json');
  const doctor = await lab.cli(h1, '-o', 'json', 'doctor');
  expect((JSON.parse(doctor.stdout) as DoctorReport).hosts[0]?.checks).toContainEqual(
    expect.objectContaining({
      id: 'snapshots.include',
      status: 'warn',
      found: `new snapshots lack ${absent}: it does not exist`,
    }),
  );

  const original = await readFile(fileOn(h1), 'utf8');
  await expect.poll(() => readFile(fileOn(h2), 'utf8'), PATIENT).toBe(original);
  expect((await stat(fileOn(h2))).mode & 0o777).toBe(0o600);
  expect(await readFile(join(h1.directory, 'state/audit.jsonl'), 'utf8')).toContain(
    '"call":"snapshot.files"',
  );
  const found = await execa('grep', [
    '-rlF',
    '-D',
    'skip',
    '-e',
    SECRET,
    '-e',
    btoa(SECRET),
    scene.directory,
  ]);
  expect(found.stdout.split('\n').sort()).toEqual([fileOn(h1), fileOn(h2)]);
  expect(JSON.stringify([saved, doctor])).not.toMatch(new RegExp(`${SECRET}|${btoa(SECRET)}`));

  expect((await lab.cli(h1, 'snapshot', 'export', id, join(keys.path, 'export.db'))).stdout).toContain(
    'The export lacks the included files',
  );

  await writeFile(fileOn(h1), original.slice(0, -20));
  expect(await lab.cli(h1, 'snapshot', 'verify', id)).toMatchObject({
    exitCode: 5,
    stdout: expect.stringMatching(/FAILED.* hashed .*files\.json.*This does not affect the data/) as string,
  });
});
