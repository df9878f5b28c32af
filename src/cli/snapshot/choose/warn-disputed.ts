import type { Session } from '../../session.ts';
import { warningPrinter } from '../../terminal/warning.ts';

/** Warns if a snapshot that the operator named is disputed. */
export function warnIfDisputed(session: Session, name: string, dispute: string | undefined): void {
  if (dispute !== undefined)
    warningPrinter(session.surroundings.terminal)(`${name} can have wrong keys: ${dispute}`);
}
