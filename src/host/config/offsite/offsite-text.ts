import { isMap, parseDocument } from 'yaml';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { PortableOffsite } from '../../../formats/agents/portable-offsite.ts';
import { isJsonObject } from '../../../formats/earlier-releases/former-fields.ts';
import type { Config } from '../sections/config-schema.ts';
import { offsiteSection } from '../sections/offsite.ts';
import { explainIssues } from '../yaml/explain-issue.ts';
import { withPlainValues } from '../yaml/typed-values.ts';
import { readYaml, withLineFeeds } from '../yaml/yaml-text.ts';

export type WrittenOffsite = PortableOffsite['section'];
export type OffsiteConfig = NonNullable<Config['snapshots']['offsite']>;

/** Returns `snapshots.offsite` of a configuration, without defaults. */
export function offsiteIn(text: string): WrittenOffsite | undefined {
  const { value } = readYaml(text);
  const snapshots = isJsonObject(value) ? value['snapshots'] : undefined;
  const section = isJsonObject(snapshots) ? withPlainValues(offsiteSection, snapshots['offsite']) : undefined;
  return isJsonObject(section) ? section : undefined;
}

/**
 * Checks a section that is not in a file yet.
 *
 * @param source - Where it comes from, for the error.
 * @throws {AgentError} `CONFIG_INVALID`
 */
export function parseOffsite(section: WrittenOffsite, source: string): OffsiteConfig {
  const parsed = offsiteSection.safeParse(section);
  if (parsed.success) return parsed.data;
  const lines = explainIssues(parsed.error.issues, section).map(
    ({ path, message }) => `${source}: ${['snapshots.offsite', ...path].join('.')}: ${message}`,
  );
  throw new AgentError('CONFIG_INVALID', lines.join('\n'));
}

/**
 * Sets `snapshots.offsite`, or one key below it, in a valid configuration. Comments stay.
 *
 * @throws {AgentError} `SETUP_REFUSED` if the way to the key leads through a YAML alias.
 */
export function withOffsite(text: string, keys: readonly string[], value: unknown): string {
  const document = parseDocument(withLineFeeds(text));
  const path = ['snapshots', 'offsite', ...keys];
  const snapshots: unknown = document.get('snapshots');
  if (snapshots === undefined || snapshots === null) document.set('snapshots', document.createNode({}));
  if (!isMap(document.getIn(path.slice(0, -1)))) {
    const message = `cannot set ${path.join('.')}, because the configuration uses a YAML alias there. Edit the file`;
    throw new AgentError('SETUP_REFUSED', message);
  }
  document.setIn(path, document.createNode(value));
  return document.toString({ lineWidth: 0, flowCollectionPadding: false });
}
