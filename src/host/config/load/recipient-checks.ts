import { kindOfRecipient } from '../../../base/encodings/age-keys.ts';
import type { Problem } from '../yaml/problem.ts';
import type { ValidSections } from './cross-checks.ts';

const PATH = ['snapshots', 'offsite', 'encryptTo'];
const MIXTURE =
  'mixes post-quantum recipients (`age1pq1…`, `age1tagpq1…`) with classic ones. age refuses this, because a quantum computer could open the copies through a classic key. Keep only one of the two kinds. `age-keygen -pq` makes a post-quantum key';

interface RecipientFindings {
  readonly problems: readonly Problem[];
  /** Their messages include the key. */
  readonly warnings: readonly Problem[];
}

/**
 * Judges the list of recipients as age does: a mixture is an error, and a duplicate is a warning.
 *
 * @param toleratesMixture - See `ConfigChecks`.
 */
export function checkRecipients(
  { snapshots }: ValidSections,
  { toleratesMixture = false }: { readonly toleratesMixture?: boolean },
): RecipientFindings {
  const recipients = snapshots?.offsite?.encryptTo ?? [];
  const duplicates = recipients.flatMap((recipient, index) =>
    recipients.indexOf(recipient) === index
      ? []
      : [warning([...PATH, index], 'repeats an earlier recipient. Remove it, or use another key')],
  );
  if (!isMixture(recipients)) return { problems: [], warnings: duplicates };
  // No release that accepted mixtures knew keys in hardware.
  const wasAccepted = recipients.every((recipient) => kindOfRecipient(recipient)?.pointBytes === undefined);
  return toleratesMixture && wasAccepted
    ? { problems: [], warnings: [warning(PATH, MIXTURE), ...duplicates] }
    : { problems: [{ path: PATH, message: MIXTURE }], warnings: duplicates };
}

/** Whether there are both post-quantum and classic recipients. */
export function isMixture(recipients: readonly string[]): boolean {
  return new Set(recipients.map((recipient) => kindOfRecipient(recipient)?.isPostQuantum)).size > 1;
}

function warning(path: Problem['path'], message: string): Problem {
  return { path, message: `${path.join('.')}: ${message}` };
}
