import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { decodeInput, MAX_SETTINGS_BYTES, readInputFile } from '../../../base/files/input-file.ts';
import { isJsonObject } from '../../../formats/earlier-releases/former-fields.ts';
import {
  FORMER_SECTIONS,
  IGNORED_KEYS,
  renamedText,
} from '../../../formats/earlier-releases/former-names.ts';
import type { OwnIdentity } from '../../identity/own-identity.ts';
import { readEtcdFile } from '../of-etcd/read-etcd-file.ts';
import { completeConfig, configSchema, type Config } from '../sections/config-schema.ts';
import { explainIssues } from '../yaml/explain-issue.ts';
import type { Problem } from '../yaml/problem.ts';
import { withPlainValues } from '../yaml/typed-values.ts';
import { readYaml, withLineFeeds, type Place, type YamlText } from '../yaml/yaml-text.ts';
import { crossProblems, type ValidSections } from './cross-checks.ts';
import { readUsedIdentity, withIdentity } from './own-identity.ts';
import { checkRecipients } from './recipient-checks.ts';

/** More problems mean that it is the wrong file. */
const MAX_PROBLEMS = 100;

/** Inputs for checks that need other layers. */
export interface ConfigChecks {
  /** Returns why the scheduler cannot run this expression in this time zone, or `undefined`. */
  readonly scheduleProblem?: (cron: string, timeZone: string) => string | undefined;
  /** The content of etcd's `--config-file`, if `supervisor.command` contains that flag. */
  readonly etcdFile?: unknown;
  /** The own key of this host and the agents that it knows. Used if `mesh` has neither peers nor a way to authenticate them. */
  readonly identity?: OwnIdentity;
  /**
   * Only warn of a mixture of post-quantum and classic recipients that an earlier release accepted. An
   * upgrade must not stop the snapshots or a restore for it. Default: it is an error.
   */
  readonly toleratesMixture?: boolean;
  /** Receives `file:line:column warning` for a valid file, for example for each former key. */
  readonly onWarning?: (warning: string) => void;
}

/**
 * Reads and checks the configuration file.
 *
 * @throws {AgentError} `FILE_UNREADABLE`. `CONFIG_INVALID` with all problems, one per line:
 *   `file:line:column key: problem`. They are also in `details.problems`.
 */
export async function loadConfig(path: string, checks: ConfigChecks = {}): Promise<Config> {
  const file = parseFile(await readText(path), path);
  const sections = validSections(file.raw);
  const etcdFile = await readEtcdFile(sections.supervisor);
  const identity = await readUsedIdentity(sections);
  return configOf(file, path, { etcdFile, ...(identity === undefined ? {} : { identity }), ...checks });
}

/** Like `loadConfig`, for text. Problems start with `fileName`. */
export function parseConfig(text: string, fileName: string, checks: ConfigChecks = {}): Config {
  return configOf(parseFile(text, fileName), fileName, checks);
}

interface ConfigFile extends TodaysKeys {
  readonly yaml: YamlText;
  /** Only warnings in a valid file, because a path can contain such characters. */
  readonly invisible: YamlText['syntaxProblems'];
}

function parseFile(text: string, fileName: string): ConfigFile {
  const yaml = readYaml(text);
  const invisible = findInvisible(text);
  if (yaml.syntaxProblems.length > 0) throw invalid(fileName, [...invisible, ...yaml.syntaxProblems]);
  if (yaml.value === null || yaml.value === undefined) {
    const message = `the file is empty${text.includes('#') ? ', apart from comments' : ''}. It needs the sections agent, etcd and supervisor`;
    throw invalid(fileName, [{ line: 1, col: 1, message }]);
  }
  const keys = withTodaysKeys(withEmptySections(yaml.value));
  return { ...keys, raw: withPlainValues(configSchema, keys.raw), yaml, invisible };
}

function configOf(file: ConfigFile, fileName: string, checks: ConfigChecks): Config {
  const { yaml, invisible, raw, warnings, conflicts, asWritten } = file;
  const parsed = configSchema.safeParse(raw);
  const issues = parsed.error?.issues ?? [];
  const sections = validSections(raw);
  const recipients = checkRecipients(sections, checks);
  const problems = [
    ...explainIssues(issues, raw),
    ...crossProblems(sections, checks),
    ...scheduleProblems(sections, checks),
    ...recipients.problems,
  ]
    .map(asWritten)
    .concat(conflicts);
  if (parsed.success && problems.length === 0) {
    const placed = [...warnings, ...recipients.warnings].map((one) => ({ ...one, ...yaml.placeOf(one) }));
    for (const { line, col, message } of [...invisible, ...placed])
      checks.onWarning?.(`${fileName}:${line}:${col} ${message}`);
    return withIdentity(completeConfig(parsed.data), checks.identity);
  }
  throw invalid(fileName, [
    ...invisible,
    ...problems.map((problem) => ({
      ...yaml.placeOf(problem),
      message: `${pathOf(problem)}: ${problem.message}`,
    })),
  ]);
}

/** Finds valid expressions that are never due, for example February 30. */
function scheduleProblems(sections: ValidSections, { scheduleProblem }: ConfigChecks): Problem[] {
  return (['snapshots', 'testRestore'] as const).flatMap((section) => {
    const schedule = sections[section]?.schedule;
    if (schedule === undefined) return [];
    const message = scheduleProblem?.(schedule.cron, schedule.timeZone);
    return message === undefined ? [] : [{ path: [section, 'schedule', 'cron'], message }];
  });
}

async function readText(path: string): Promise<string> {
  try {
    return decodeInput(await readInputFile(path, MAX_SETTINGS_BYTES), { fatal: true });
  } catch (cause) {
    const reason = systemCodeOf(cause) ?? messageOf(cause).replace(path, 'the file');
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${reason}`, {
      cause,
      details: { path },
    });
  }
}

/** A section without keys is null in YAML. All its keys have their defaults. */
function withEmptySections(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, section]) => [name, section ?? {}]));
}

/**
 * Parses each section separately, so that an invalid section does not hide conflicts between the
 * others.
 */
function validSections(raw: unknown): ValidSections {
  if (typeof raw !== 'object' || raw === null) return {};
  const section = (name: string): unknown => (raw as Readonly<Record<string, unknown>>)[name];
  const { agent, etcd, supervisor, mesh, monitoring, snapshots, testRestore } = configSchema.shape;
  return {
    agent: agent.safeParse(section('agent')).data,
    etcd: etcd.safeParse(section('etcd')).data,
    supervisor: supervisor.safeParse(section('supervisor')).data,
    mesh: mesh.safeParse(section('mesh')).data,
    monitoring: monitoring.safeParse(section('monitoring')).data,
    snapshots: snapshots.safeParse(section('snapshots')).data,
    testRestore: testRestore.safeParse(section('testRestore')).data,
  };
}

function pathOf(problem: Problem): string {
  return problem.path.map((part) => (isSafeToShow(part) ? String(part) : '…')).join('.') || '(top level)';
}

/** An unusual key could be a secret in the wrong place. Do not show it. The only key with a digit is `s3`. */
function isSafeToShow(part: string | number): boolean {
  return typeof part === 'number' || /^(?:[A-Za-z]|s3)(?:[A-Za-z_.-]|s3){0,29}$/i.test(part);
}

function invalid(fileName: string, problems: readonly (Place & { readonly message: string })[]): AgentError {
  const lines = problems
    .toSorted((left, right) => left.line - right.line || left.col - right.col)
    .slice(0, MAX_PROBLEMS)
    .map(({ line, col, message }) => `${fileName}:${line}:${col} ${message}`);
  return new AgentError('CONFIG_INVALID', lines.join('\n'), { details: { file: fileName, problems: lines } });
}

/** The schema refuses the characters that change the direction of text. */
const INVISIBLE = /(?![ \u202A-\u202E\u2066-\u2069])[\p{Zs}\p{Cf}]/u;
const NO_BREAK = /[\u00A0\u2007\u202F]/;
const MAX_FINDINGS = 20;

/** Finds characters outside comments that look like a space or like nothing. */
function findInvisible(text: string): (Place & { readonly message: string })[] {
  if (!INVISIBLE.test(text)) return [];
  return withLineFeeds(text.replace(/^\uFEFF/, ''))
    .split('\n')
    .flatMap((line, index) => {
      const found = INVISIBLE.exec(line.replace(/(^|[ \t])#.*/s, ''));
      return found === null ? [] : [{ line: index + 1, col: found.index + 1, message: describe(found[0]) }];
    })
    .slice(0, MAX_FINDINGS);
}

function describe(character: string): string {
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  const name = NO_BREAK.test(character) ? 'a no-break space' : 'an invisible character';
  return `the line has ${name} (U+${code}), which YAML reads as text. Remove it, or type a plain space`;
}

/** A configuration file as it would be written today. */
interface TodaysKeys {
  readonly raw: unknown;
  /** One for each former key in the file. */
  readonly warnings: readonly Problem[];
  /** Sections that the file has under both names. */
  readonly conflicts: readonly Problem[];
  /** Gives a problem of `raw` the path that it has in the file. */
  readonly asWritten: (problem: Problem) => Problem;
}

/** Renames the former sections of a parsed file, and drops the keys that are ignored. */
function withTodaysKeys(written: unknown): TodaysKeys {
  if (!isJsonObject(written)) return { raw: written, warnings: [], conflicts: [], asWritten: (same) => same };
  const raw = new Map(Object.entries(written));
  const formerNames = new Map<string | number | undefined, string>();
  const warnings: Problem[] = [];
  const conflicts: Problem[] = [];
  for (const { former, today } of FORMER_SECTIONS.filter((section) => raw.has(section.former))) {
    if (raw.has(today)) {
      const message = `is the former name of ${today}, and the file has both. Keep only ${today}`;
      conflicts.push({ path: [former], message, atKey: true });
    } else {
      raw.set(today, raw.get(former));
      formerNames.set(today, former);
      warnings.push({ path: [former], message: renamedText({ former, today }), atKey: true });
    }
    raw.delete(former);
  }
  for (const { section, key, why } of IGNORED_KEYS) {
    const keys = raw.get(section);
    if (!isJsonObject(keys) || !(key in keys)) continue;
    raw.set(section, Object.fromEntries(Object.entries(keys).filter(([name]) => name !== key)));
    const message = `\`${section}.${key}\` is ignored, because ${why}: remove it`;
    warnings.push({ path: [section, key], message, atKey: true });
  }
  const asWritten = (problem: Problem): Problem => {
    const former = formerNames.get(problem.path[0]);
    return former === undefined ? problem : { ...problem, path: problem.path.with(0, former) };
  };
  return { raw: Object.fromEntries(raw), warnings, conflicts, asWritten };
}
