import { expect, test } from 'vitest';
import { METRICS, type MetricDefinition } from '../../../../src/agent/monitoring/metric-definitions.ts';
import { renderMetrics, sample } from '../../../../src/agent/monitoring/metrics.ts';
import { FORMER_METRICS } from '../../../../src/formats/earlier-releases/former-names.ts';

test('a page contains only the families with samples, and nothing from earlier pages', async () => {
  await renderMetrics([sample('etcd_lifeboat_hold', true)]);
  const page = await renderMetrics([
    sample('etcd_lifeboat_peer_connected', false, { peer: 'a"b\\c\nd' }),
    sample('etcd_lifeboat_schedule_runs_total', 7, { outcome: 'done' }),
  ]);
  expect(page).toBe(
    [
      '# HELP etcd_lifeboat_schedule_runs_total Scheduled snapshot runs by outcome. skipped: nothing had changed, or a restore was running. Survives restarts (schedule.json).',
      '# TYPE etcd_lifeboat_schedule_runs_total counter',
      'etcd_lifeboat_schedule_runs_total{outcome="done"} 7',
      '',
      '# HELP etcd_lifeboat_peer_connected 1 while this agent is connected to the agent of this peer.',
      '# TYPE etcd_lifeboat_peer_connected gauge',
      'etcd_lifeboat_peer_connected{peer="a\\"b\\\\c\\nd"} 0',
      '',
    ].join('\n'),
  );
});

test('a renamed metric is also exported under its former name, whose help names the current one', async () => {
  const page = await renderMetrics([sample('etcd_lifeboat_test_restore_runs_total', 7, { outcome: 'done' })]);
  expect(page).toContain('\netcd_lifeboat_test_restore_runs_total{outcome="done"} 7\n');
  expect(page).toContain(
    [
      '# HELP etcd_lifeboat_drill_runs_total A former name: use etcd_lifeboat_test_restore_runs_total.',
      '# TYPE etcd_lifeboat_drill_runs_total counter',
      'etcd_lifeboat_drill_runs_total{outcome="done"} 7',
    ].join('\n'),
  );
});

test('every former name leads to a metric, and no metric has a former name of another', () => {
  expect(FORMER_METRICS.filter(({ former, today }) => former in METRICS || !(today in METRICS))).toEqual([]);
});

test('concurrent pages do not share samples', async () => {
  const [one, other] = await Promise.all([
    renderMetrics([sample('etcd_lifeboat_peers', 1)]),
    renderMetrics([sample('etcd_lifeboat_hold', 1)]),
  ]);
  expect(one).not.toContain('hold');
  expect(other).not.toContain('peers');
});

test('names follow the Prometheus conventions for types and units', () => {
  const metrics: readonly (readonly [string, MetricDefinition])[] = Object.entries(METRICS);
  for (const [name, { help, type }] of metrics) {
    expect(name).toMatch(/^(etcd_lifeboat|process)_[a-z_]+$/);
    expect([name, name.endsWith('_total')]).toEqual([name, type === 'counter']);
    expect(name).not.toMatch(/_(ms|milliseconds|kib|mib|percent|count|sum|bucket)$/);
    expect(help).toMatch(/^[A-Z1].*[.]$/);
  }
});
