import { expect, test } from 'vitest';
import { chooseRepair } from '../../../../src/cli/setup/next-command.ts';
import type { Proposal } from '../../../../src/formats/recovery/plan.ts';
import type { ClusterStatus } from '../../../../src/formats/status/cluster-status.ts';

const proposal = (action: Proposal['action'], command: string, ...hosts: string[]): Proposal => ({
  action,
  hosts,
  command,
  what: 'do it',
  loss: 'nothing',
});
const SURVIVOR = { agent: 'h1', member: 'no quorum', revision: 90 } as const;
const EMPTY = { agent: 'h2', member: 'stopped' } as const;
const PLAN = proposal('restore', 'lifeboat restore plan');
const COPY = 'lifeboat restore plan --from-member h1 --skip-hash-check';
const FETCH = 'lifeboat snapshot fetch latest --identity-file FILE';

test.each<[string, Partial<ClusterStatus>, string | undefined]>([
  ['a healthy cluster', { quorum: 'yes' }, undefined],
  [
    'the repair of this host, not that of another',
    {
      quorum: 'yes',
      proposals: [
        proposal('rejoin', 'lifeboat member rejoin', 'h3'),
        proposal('rejoin', 'lifeboat member replace m4', 'h2'),
      ],
    },
    'lifeboat member replace m4',
  ],
  [
    'another host that needs a repair',
    { quorum: 'yes', proposals: [proposal('rejoin', 'x', 'h3')] },
    undefined,
  ],
  ['a lost quorum', { proposals: [PLAN] }, 'lifeboat restore run'],
  [
    'a host that has not joined yet, and is not given up',
    {
      silent: [{ agent: 'h3', message: '' }],
      proposals: [proposal('restore', 'lifeboat restore plan --without h3')],
    },
    'lifeboat restore run  # after h3 has joined or runs its agent again',
  ],
  [
    'a majority that still has its data',
    { proposals: [proposal('start', 'lifeboat member start', 'h1', 'h3'), PLAN] },
    'lifeboat member start',
  ],
  ['new hosts with an off-site copy', { hosts: [EMPTY], proposals: [proposal('restore', FETCH)] }, FETCH],
  [
    'new hosts that founded an empty cluster',
    { quorum: 'yes', proposals: [proposal('restore', FETCH)] },
    FETCH,
  ],
  [
    'an empty cluster beside a survivor',
    { hosts: [SURVIVOR, { ...EMPTY, member: 'follower', revision: 1 }], proposals: [PLAN] },
    'lifeboat restore run --discard-current',
  ],
  [
    'an empty cluster beside a survivor with the log',
    {
      hosts: [SURVIVOR, { ...EMPTY, member: 'follower', revision: 1 }],
      proposals: [proposal('restore', 'lifeboat restore run --without h3 --at now --discard-current')],
    },
    'lifeboat restore run --at now --discard-current',
  ],
  ['a dead member with the newest data', { proposals: [proposal('restore', COPY)] }, COPY],
  ['a cluster that may work', { quorum: 'unknown', silent: [{ agent: 'h3', message: '' }] }, undefined],
  ['a new cluster that has never run', { hosts: [EMPTY], proposals: [PLAN] }, undefined],
])('after a join, the next command fits %s', (_, found, command) => {
  const status = {
    headline: 'So.',
    quorum: 'no' as const,
    hosts: [SURVIVOR, EMPTY],
    silent: [],
    proposals: [],
  };
  expect(chooseRepair({ ...status, ...found }, 'h2')?.command).toBe(command);
});

test('the advice to restore names the host whose newest data must be saved first', () => {
  const proposals = [proposal('restore', 'lifeboat snapshot save', 'h1')];
  const repair = chooseRepair(
    { headline: 'So.', quorum: 'no', hosts: [SURVIVOR], silent: [], proposals },
    'h2',
  );
  expect(repair?.command).toContain('run  # after `lifeboat snapshot save` on h1');
});
