import { readFile } from 'node:fs/promises';
import { format } from 'prettier';
import { METRICS, type MetricDefinition } from '../../src/agent/monitoring/metric-definitions.ts';
import { ERROR_CODES, isErrorCode, type ErrorCode } from '../../src/base/errors/error-codes.ts';
import {
  FORMER_CODES,
  FORMER_METRICS,
  FORMER_SECTIONS,
  IGNORED_KEYS,
} from '../../src/formats/earlier-releases/former-names.ts';
import { configJsonSchema } from './config-json-schema.ts';
import { configKeys, type ConfigKey } from './config-keys.ts';

const ROOT = new URL('../../', import.meta.url);

export interface GeneratedDocument {
  readonly file: URL;
  readonly text: string;
}

/** Returns the generated documents with their expected text. */
export async function generatedDocuments(): Promise<GeneratedDocument[]> {
  const source = await readFile(new URL('src/base/errors/error-codes.ts', ROOT), 'utf8');
  const documents = [
    { name: 'docs/errors.md', text: errorsDocument(source) },
    { name: 'docs/configuration.md', text: configurationDocument(configKeys()) },
    { name: 'docs/config.schema.json', text: JSON.stringify(configJsonSchema()) },
    { name: 'docs/metrics.md', text: metricsDocument() },
  ];
  return await Promise.all(
    documents.map(async ({ name, text }) => ({
      file: new URL(name, ROOT),
      text: await format(text, { filepath: name, printWidth: 100, proseWrap: 'always' }),
    })),
  );
}

interface ErrorGroup {
  readonly title: string;
  readonly codes: readonly ErrorCode[];
}

/** Returns the error codes, grouped by the comments in error-codes.ts. */
export function errorGroups(source: string): ErrorGroup[] {
  const groups: { title: string; codes: ErrorCode[] }[] = [];
  for (const line of source.split('\n')) {
    const title = /^ {2}\/\/ (.+)$/.exec(line)?.[1];
    if (title !== undefined) groups.push({ title, codes: [] });
    const code = /^ {2}([A-Z_]+): \{/.exec(line)?.[1];
    if (code !== undefined && isErrorCode(code)) groups.at(-1)?.codes.push(code);
  }
  return groups;
}

function errorsDocument(source: string): string {
  const sections = errorGroups(source).map(({ title, codes }) => {
    const rows = codes.map((code) => {
      const { exitStatus, hint, retryable } = ERROR_CODES[code];
      return `| \`${code}\` | ${exitStatus} | ${retryable ? 'yes' : 'no'} | ${cell(hint)} |`;
    });
    return `## ${title}\n\n| code | exit status | retry | what to do |\n|---|---|---|---|\n${rows.join('\n')}\n`;
  });
  return `# Error codes

Every error has one of these codes. The code appears in the log (\`err.code\`), in JSON output and in messages between agents.
A code keeps its name and its meaning; [Former codes](#former-codes) lists the exceptions. New releases can add codes. *Retry* states whether the same call can
succeed later without any change by you. The message next to the code states the cause.

Generated from \`src/base/errors/error-codes.ts\` by \`npm run docs\`.

${sections.join('\n')}
${formerCodesSection()}`;
}

function formerCodesSection(): string {
  const rows = FORMER_CODES.map((code) =>
    'today' in code
      ? `| \`${code.former}\` | ${ERROR_CODES[code.today].exitStatus} | \`${code.today}\` |`
      : `| \`${code.former}\` | | none: ${code.why} |`,
  );
  return `## Former codes

An error has only one code, so a program that tests for one of these must test for today's code.

| former code | exit status | today's code |
|---|---|---|
${rows.join('\n')}
`;
}

function configurationDocument(keys: readonly ConfigKey[]): string {
  const sections = [...new Set(keys.map(({ path }) => sectionOf(path)))];
  const parts = sections.map((section) => {
    const own = keys.filter(({ path }) => sectionOf(path) === section);
    const head = own.find(({ path }) => path === section);
    const rows = own.filter(({ path }) => path !== section).map(row);
    return `## \`${section}\`\n\n${head?.description ?? ''}\n\n| key | value | default | meaning |\n|---|---|---|---|\n${rows.join('\n')}\n`;
  });
  return `# Configuration

The configuration is one YAML file: \`/etc/etcd-lifeboat/config.yaml\`, or the file that \`--config\` names.
\`config.example.yaml\` shows every key.

- The agent rejects unknown keys, so a misspelled key is never ignored.
- The names of the keys contain the units. Paths are absolute. For secrets, the configuration names a file.
- \`lifeboat config check\` reports all problems at once, with line and column. It never prints a value that could be a secret.
- Numbers and switches can be in quotes. A switch is \`true\`, \`yes\` or \`on\`, or \`false\`, \`no\` or
  \`off\`. Fixed words, such as \`systemd\`, can have any letter case. The exception is
  \`encryptTo: None\`, because templates print it for a missing value.
- Lines can end with LF, CRLF or CR. A message names each line with a no-break space or another
  invisible character, except in comments.
- The agent reads the file at its start and never writes it.
- Editors check the file with the [JSON Schema](config.schema.json) that its first line names.

Generated from the schemas in \`src/host/config/\` by \`npm run docs\`.

${parts.join('\n')}
${formerKeysSection(keys)}`;
}

function formerKeysSection(keys: readonly ConfigKey[]): string {
  const renamed = FORMER_SECTIONS.flatMap(({ former, today }) =>
    keys
      .filter(({ path }) => sectionOf(path) === today)
      .map(({ path }) => `| \`${path.replace(today, former)}\` | \`${path}\` |`),
  );
  const ignored = IGNORED_KEYS.map(({ section, key, why }) => `| \`${section}.${key}\` | ignored: ${why} |`);
  return `## Former keys

These keys are accepted with a warning. A file that has a section under both names is invalid.

| former key | today |
|---|---|
${[...renamed, ...ignored].join('\n')}
`;
}

function metricsDocument(): string {
  const metrics: readonly (readonly [string, MetricDefinition])[] = Object.entries(METRICS);
  const rows = metrics.map(
    ([name, { help, labels = [], type }]) =>
      `| \`${name}\` | ${type} | ${unitOf(name)} | ${labels.map((label) => `\`${label}\``).join(', ')} | ${cell(help)} |`,
  );
  return `# Metrics

Each agent exports these metrics at \`/metrics\`. [monitoring.md](monitoring.md) explains scraping and alerts. Metric names are
stable: a name never disappears and never gets another meaning. New metrics can be added.

Times are Unix timestamps. To get an age, subtract the metric from \`time()\`. Most counters start at 0 when the agent starts.
Counters described as "over restarts" are read from the record that their description names.

Generated from \`src/agent/monitoring/metric-definitions.ts\` by \`npm run docs\`.

| metric | type | unit | labels | meaning |
|---|---|---|---|---|
${rows.join('\n')}

## Former names

The agent also exports these names, with the same labels and values. Use today's names in new alerts and dashboards.

| former name | today's name |
|---|---|
${FORMER_METRICS.map(({ former, today }) => `| \`${former}\` | \`${today}\` |`).join('\n')}
`;
}

/** Returns the unit of a metric. By Prometheus convention, the name ends with it. */
function unitOf(name: string): string {
  if (name.endsWith('_timestamp_seconds') || name === 'process_start_time_seconds') return 'Unix time';
  return /_(seconds|bytes)(?:_total)?$/.exec(name)?.[1] ?? '';
}

function sectionOf(path: string): string {
  return /^[a-zA-Z]+/.exec(path)?.[0] ?? path;
}

function row(key: ConfigKey): string {
  const fallback =
    key.fallback === undefined ? (key.required ? 'required' : '') : `\`${JSON.stringify(key.fallback)}\``;
  return `| \`${key.path}\` | ${key.type} | ${fallback} | ${cell(key.description)} |`;
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|').replace(/(^|[^\w`])_/g, '$1\\_');
}
