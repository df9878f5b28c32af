import { Counter, Gauge, Registry } from 'prom-client';
import { FORMER_METRICS } from '../../formats/earlier-releases/former-names.ts';
import { METRICS, type MetricDefinition, type MetricName } from './metric-definitions.ts';

type LabelOf<Name extends MetricName> = (typeof METRICS)[Name] extends { labels: readonly (infer Label)[] }
  ? Label & string
  : never;

/** One sample of a metric. Create it with `sample`, which checks the labels at compile time. */
export interface Sample {
  readonly name: MetricName;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

export function sample<Name extends MetricName>(
  name: Name,
  value: number | boolean,
  ...labels: [LabelOf<Name>] extends [never] ? [] : [Readonly<Record<LabelOf<Name>, string>>]
): Sample {
  return { name, value: Number(value), labels: labels[0] ?? {} };
}

/** The content type of `renderMetrics`. */
export const METRICS_CONTENT_TYPE = Registry.PROMETHEUS_CONTENT_TYPE;

/**
 * Returns the text of `/metrics`. Families without samples are omitted. Nothing is counted in
 * memory: the caller passes current values, so that counters match the records on disk. The default
 * metrics of prom-client are not used, because their timer wakes the process a hundred times a
 * second.
 *
 * The only importer of prom-client.
 */
export async function renderMetrics(samples: readonly Sample[]): Promise<string> {
  const registry = new Registry();
  for (const [name, definition] of Object.entries(METRICS)) {
    const own = samples.filter((one) => one.name === name);
    if (own.length === 0) continue;
    addFamily(registry, { name, ...definition }, own);
    for (const { former } of FORMER_METRICS.filter(({ today }) => today === name))
      addFamily(registry, { ...definition, name: former, help: `A former name: use ${name}.` }, own);
  }
  return await registry.metrics();
}

function addFamily(
  registry: Registry,
  { name, type, help, labels: labelNames = [] }: MetricDefinition & { readonly name: string },
  samples: readonly Sample[],
): void {
  const options = { name, help, labelNames, registers: [registry] };
  if (type === 'gauge') {
    const gauge = new Gauge(options);
    for (const { labels, value } of samples) gauge.set(labels, value);
  } else {
    const counter = new Counter(options);
    for (const { labels, value } of samples) counter.inc(labels, value);
  }
}
