import { expect, test } from 'vitest';
import { checkOffsiteFiles } from '../../../../src/health/doctor/checks/offsite-files.ts';

test('`doctor` warns only if included files stay off a store that this host writes to', () => {
  const plain = { include: ['/etc/kubernetes/pki/ca.key'], encryptTo: [] };
  expect(checkOffsiteFiles(plain)).toMatchObject([{ id: 'snapshots.offsite', status: 'warn' }]);
  for (const change of [{ include: [] }, { encryptTo: ['age1'] }, { readOnly: true }])
    expect(checkOffsiteFiles({ ...plain, ...change })).toEqual([]);
});
