import { isJsonObject } from '../../formats/former-fields.ts';
import { FORMER_SECTIONS, IGNORED_KEYS, renamedText } from '../../formats/former-names.ts';
import type { Problem } from './problem.ts';

/** A configuration file as it would be written today. */
export interface TodaysKeys {
  readonly raw: unknown;
  /** One for each former key in the file. */
  readonly warnings: readonly Problem[];
  /** Sections that the file has under both names. */
  readonly conflicts: readonly Problem[];
  /** Gives a problem of `raw` the path that it has in the file. */
  readonly asWritten: (problem: Problem) => Problem;
}

/** Renames the former sections of a parsed file, and drops the keys that are ignored. */
export function withTodaysKeys(written: unknown): TodaysKeys {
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
