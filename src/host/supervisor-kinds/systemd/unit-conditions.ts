interface HoldSettings {
  /** For example `etcd@two.service`. */
  readonly unit: string;
  readonly holdFile: string;
  readonly permitFile: string;
}

/**
 * Returns the reason why systemd could start the unit under the hold, or `undefined` when it could
 * not.
 *
 * The unit must have exactly two conditions with the mark `|`: `ConditionPathExists=|!<holdFile>`
 * and `ConditionPathExists=|<permitFile>`. systemd starts a unit when one of its marked conditions
 * is true, so a third one could allow a start. An empty condition of any kind removes all earlier
 * ones (systemd.unit(5)).
 *
 * @param texts - The unit file and its drop-ins, in the order in which systemd applies them.
 */
export function findHoldProblem(
  texts: readonly string[],
  { unit, holdFile, permitFile }: HoldSettings,
): string | undefined {
  const needed = [`ConditionPathExists=|!${holdFile}`, `ConditionPathExists=|${permitFile}`];
  const found = conditionsIn(texts, unit);
  const withoutPermit = `ConditionPathExists=!${holdFile}`;
  if (found.includes(withoutPermit)) return `${withoutPermit} prevents also the agent from starting etcd`;
  const missing = needed.find((condition) => !found.includes(condition));
  if (missing !== undefined) return `the unit has no ${missing}`;
  const other = found.find((condition) => condition.includes('=|') && !needed.includes(condition));
  return other === undefined ? undefined : `${other} lets systemd start etcd under the hold`;
}

/** Returns the conditions in force as `ConditionName=|!value`, without optional spaces. */
function conditionsIn(texts: readonly string[], unit: string): string[] {
  let conditions: string[] = [];
  for (const { key, value } of texts.flatMap(unitSettings)) {
    if (!key.startsWith('Condition')) continue;
    const [, mark = '', not = '', rest = ''] = /^(\|?)\s*(!?)\s*(.*)$/.exec(value) ?? [];
    if (value === '') conditions = [];
    else conditions.push(`${key}=${mark}${not}${expandSpecifiers(rest, unit)}`);
  }
  return conditions;
}

/**
 * Replaces the specifiers for the unit's own name, which drop-ins for several instances use. Other
 * specifiers remain, so that the path does not match.
 */
function expandSpecifiers(value: string, unit: string): string {
  const name = unit.replace(/\.service$/, '');
  const at = name.indexOf('@');
  const [prefix, instance] = at < 0 ? [name, ''] : [name.slice(0, at), name.slice(at + 1)];
  const names: Record<string, string> = { n: unit, N: name, p: prefix, i: instance, '%': '%' };
  return value.replaceAll(/%(.)/g, (specifier, letter: string) => names[letter] ?? specifier);
}

function unitSettings(text: string): { key: string; value: string }[] {
  let section = '';
  const settings: { key: string; value: string }[] = [];
  for (const line of text.replaceAll(/\\\n/g, ' ').split('\n')) {
    const trimmed = line.trim();
    const header = /^\[(.*)\]$/.exec(trimmed);
    if (header !== null) section = header[1] ?? '';
    const setting = /^([A-Za-z]+)\s*=\s*(.*)$/.exec(trimmed);
    if (section !== 'Unit' || setting === null) continue;
    settings.push({ key: setting[1] ?? '', value: setting[2] ?? '' });
  }
  return settings;
}
