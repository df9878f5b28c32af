import type { OffsiteCopy } from './offsite-copy.ts';

/** Returns the public keys for which the copy was encrypted. Unknown for an encrypted copy of 0.1.0. */
export function recipientsOf({ manifest, upload }: OffsiteCopy): readonly string[] | undefined {
  return manifest.stored.encoding[1] === 'age' ? upload?.recipients : [];
}

/** Whether the copy is known to be encrypted to exactly these keys, in any order. */
export function isForRecipients(copy: OffsiteCopy, recipients: readonly string[]): boolean {
  const recorded = recipientsOf(copy);
  if (recorded === undefined) return false;
  return (
    recorded.every((key) => recipients.includes(key)) && recipients.every((key) => recorded.includes(key))
  );
}

/** Shortens a post-quantum key, which has about 2,000 characters. */
export function shownRecipient(key: string): string {
  return key.length <= 80 ? key : `${key.slice(0, 32)}…${key.slice(-16)}`;
}
