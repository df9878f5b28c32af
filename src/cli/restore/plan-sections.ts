import type { OperationDecision, OperationPlan } from '../../formats/recovery/plan.ts';
import type { Paint } from '../terminal/colour.ts';
import { indent } from '../terminal/table.ts';

/** Formats a section of a plan: an empty line, the title, and the indented lines. */
export function section(paint: Paint, title: string, lines: readonly string[]): string[] {
  return ['', paint('bold', title), ...indent(lines)];
}

/** The section with the warnings. Empty without warnings. */
export function warningLines({ measured }: OperationPlan, paint: Paint): string[] {
  if (measured.warnings.length === 0) return [];
  return section(
    paint,
    'Warnings',
    measured.warnings.map((warning) => paint('yellow', `! ${warning}`)),
  );
}

/** Describes how many members may fail before the cluster loses quorum. */
export function toleranceText(faultTolerance: number): string {
  if (faultTolerance === 0) return 'tolerates no failure';
  return faultTolerance === 1 ? 'tolerates 1 failure' : `tolerates ${faultTolerance} failures`;
}

export function deadHost(dead: OperationDecision['without'][number]): string {
  return dead.urls.length === 0
    ? `${dead.agent}, declared dead by you`
    : `${dead.agent}, declared dead by you. The plan is refused if ${dead.urls.join(' or ')} responds`;
}
