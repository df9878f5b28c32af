import { expect, test } from 'vitest';
import { METRICS } from '../../src/agent/monitoring/metric-definitions.ts';
import { PROBLEM_IDS } from '../../src/formats/status/problem.ts';
import { headingAnchors, readPage } from '../support/markdown.ts';
import {
  alertsOf,
  dashboardQueries,
  metricsIn,
  readAlerts,
  readDashboard,
} from '../support/monitoring-files.ts';

const EXPORTED = new Set(Object.keys(METRICS));

test('the alerts use only exported metrics', async () => {
  for (const { alert, expr } of alertsOf(await readAlerts())) {
    expect([alert, metricsIn(expr).filter((name) => !EXPORTED.has(name))]).toEqual([alert, []]);
  }
});

test('the dashboard uses only exported metrics', async () => {
  const used = metricsIn(dashboardQueries(await readDashboard()).join('\n'));
  expect(used.length).toBeGreaterThan(20);
  expect(used.filter((name) => !EXPORTED.has(name))).toEqual([]);
});

test('every alert has a severity, a summary, a next command and a link to its section in the docs', async () => {
  const anchors = {
    'docs/monitoring.md': headingAnchors(await readPage('docs/monitoring.md')),
    'docs/operations.md': headingAnchors(await readPage('docs/operations.md')),
    'docs/runbook.md': headingAnchors(await readPage('docs/runbook.md')),
  };
  const found = alertsOf(await readAlerts()).map(({ alert, annotations = {}, labels }) => {
    const [file = '', anchor = ''] = (annotations['runbook_url'] ?? '').split('#');
    return {
      alert,
      severity: ['warning', 'critical'].includes(labels['severity'] ?? ''),
      summary: /\S{3,}/.test(annotations['summary'] ?? ''),
      command: /`(lifeboat|systemctl|journalctl|promtool|openssl) [^`]+`/.test(
        annotations['description'] ?? '',
      ),
      runbook:
        anchor === alert.toLowerCase() &&
        Object.entries(anchors).some(([page, known]) => page === file && known.has(anchor)),
    };
  });
  const complete = { severity: true, summary: true, command: true, runbook: true };
  expect(found).toEqual(found.map(({ alert }) => ({ alert, ...complete })));
});

test('dashboard panels have unique ids, do not overlap and query the selected data source', async () => {
  const { panels, schemaVersion, templating } = await readDashboard();
  expect(schemaVersion).toBeGreaterThanOrEqual(38);
  expect(templating.list.map(({ name, type }) => `${name} ${type}`)).toEqual([
    'datasource datasource',
    'instance query',
  ]);
  expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
  const graphs = panels.filter(({ type }) => type !== 'row');
  const misconfigured = graphs.filter(
    ({ datasource, targets = [] }) => datasource?.uid !== '${datasource}' || targets.length === 0,
  );
  expect(misconfigured.map(({ title }) => title)).toEqual([]);
  const cells = panels.flatMap(({ gridPos: { h, w, x, y } }) =>
    Array.from({ length: h * w }, (_, cell) => `${x + (cell % w)} ${y + Math.floor(cell / w)}`),
  );
  expect(new Set(cells).size).toBe(cells.length);
  expect(Math.max(...panels.map(({ gridPos: { w, x } }) => x + w))).toBe(24);
});

test('docs/monitoring.md lists every problem, and each one that a host can see has an alert', async () => {
  const page = await readPage('docs/monitoring.md');
  expect(PROBLEM_IDS.filter((id) => !page.includes(`| \`${id}\``))).toEqual([]);
  const alerted = alertsOf(await readAlerts()).flatMap(
    ({ expr }) => /problem=~?"(.*?)"/.exec(expr)?.[1]?.split('|') ?? [],
  );
  expect(PROBLEM_IDS.filter((id) => !alerted.includes(id))).toEqual(['no-offsite-copy']);
});
