import { expect, test } from 'vitest';
import { planText } from '../../../../src/cli/restore/plan-text.ts';
import { commandTexts } from '../../../../src/formats/status/next-command.ts';
import { hookEnvironment } from '../../../../src/recovery/restore/hooks/hook-environment.ts';
import { nextCommands } from '../../../../src/recovery/restore/report/next-commands.ts';
import { OperationAudit } from '../../../../src/recovery/restore/report/operation-audit.ts';
import { OPERATION, PLAN_HASH, samplePlan, sampleUndo } from '../../../support/control-samples.ts';

const plan = sampleUndo();
const { operation, coordinator, returnsTo, supersedes, hosts } = plan.decided;
const [host] = hosts;

test('the audit event of an undo has the undone operation and no snapshot', () => {
  const at = '2026-11-23T16:00:00.000Z';
  const epoch = { counter: 1, agent: 'h1' };
  const opened = {
    ...({ type: 'opened', version: 1 } as const),
    at,
    operation,
    epoch,
    requestedBy: 'root@h1',
    plan,
  };
  expect(new OperationAudit(opened).add([opened])).toEqual([
    {
      at,
      event: {
        event: 'operation-opened',
        operation,
        planHash: PLAN_HASH,
        coordinator,
        requestedBy: 'root@h1',
        undoes: OPERATION,
      },
    },
  ]);
});

test('the environment of a hook contains the undone operation and the restored cluster', () => {
  if (host === undefined) throw new Error('a plan without hosts');
  expect(
    hookEnvironment({ hook: 'postRestore', plan, host, phase: 'finished', after: 'finished' }),
  ).toMatchObject({
    LIFEBOAT_UNDOES: OPERATION,
    LIFEBOAT_SNAPSHOT_ID: '',
    LIFEBOAT_REVISION_BUMP: '0',
    LIFEBOAT_REVISION: String(returnsTo.revision),
    LIFEBOAT_CLUSTER_ID: returnsTo.clusterId,
    LIFEBOAT_OLD_CLUSTER_ID: supersedes.clusterId,
  });
});

test('the next commands contain the undo only for the newest restore, and are empty after the undo', () => {
  const { generation } = { generation: plan.decided.undoes };
  const after = (place: Parameters<typeof nextCommands>[0]['place']) =>
    commandTexts(
      nextCommands({ phase: 'finished', plan: samplePlan(), ...(place === undefined ? {} : { place }) }),
    );
  const undo = expect.stringContaining(`lifeboat restore undo ${OPERATION}`) as string;
  expect(after({ kind: 'newest', generation })).toContainEqual(undo);
  expect(after({ kind: 'followed', by: operation })).not.toContainEqual(undo);
  expect(after({ kind: 'undone', by: operation })).toEqual([]);
  expect(commandTexts(nextCommands({ phase: 'rolled-back', plan }))).toEqual([
    `lifeboat restore undo ${OPERATION}`,
  ]);
});

test('the next commands enable the unit of an etcd that will not start at the next boot', () => {
  const { measured, ...restored } = samplePlan();
  const hosts = measured.hosts.map((one) =>
    one.agent === 'h1' ? { ...one, unitNotEnabled: 'etcd.service' } : one,
  );
  const commands = commandTexts(
    nextCommands({
      phase: 'finished',
      plan: { ...restored, measured: { ...measured, hosts } },
    }),
  );
  expect(commands).toContainEqual(
    'systemctl enable etcd.service  # on h1, where etcd will not start at the next boot',
  );
});

test('the next commands contain no undo if the restore found too few members with data', () => {
  const restored = samplePlan();
  const [first, ...others] = restored.decided.hosts;
  if (first === undefined) throw new Error('a plan without hosts');
  const lost = others.map((other) => ({ ...other, found: 'absent' as const }));
  const decided = { ...restored.decided, hosts: [first, ...lost] };
  const place = { kind: 'newest', generation: plan.decided.undoes } as const;
  const commands = commandTexts(nextCommands({ phase: 'finished', plan: { ...restored, decided }, place }));
  expect(commands.join()).not.toContain('restore undo');
});

test('the text of an undo plan shows the lost data, where it is kept, and hosts without a member', () => {
  const [first, second, third] = hosts;
  if (first === undefined || second === undefined || third?.action !== 'swap') throw new Error('not three');
  const { memberId: _, revision: __, ...named } = third;
  const vacated = { ...named, action: 'vacate', why: 'its disk was lost' } as const;
  const text = planText(sampleUndo({ hosts: [first, second, vacated] }), (_style, words) => words).join('\n');
  expect(text).toContain('6 revisions: the writes since the restore finished, at 2026-11-23 15:01:41 UTC');
  expect(text).toContain(`kept as /var/lib/etcd/member.before-${operation}`);
  expect(text).toMatch(/h3 +running +1,240 +have no member/);
  expect(text).toContain('its disk was lost');
  expect(text).toContain(`/var/lib/etcd/member.before-${OPERATION}, as /var/lib/etcd/member`);
  expect(text).toContain('3, of which 2 start at once');
});
