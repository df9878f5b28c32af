import { withRawText } from './raw-text.ts';

/** @param subject - For example `the file`. */
export function changedText(subject: string, sha256: string, expected: string): string {
  return withRawText(
    `${subject} is damaged: it does not have the recorded SHA-256`,
    `SHA-256 is ${sha256}, expected ${expected}`,
  );
}

/** For a snapshot that differs from the hash that etcd appended to it. */
export function trailerText(
  subject: string,
  { bodySha256, trailer }: { readonly bodySha256: string; readonly trailer: string },
): string {
  return withRawText(
    `${subject} is damaged: it does not match the SHA-256 at its end`,
    `the SHA-256 of the data is ${bodySha256}, but the trailer contains ${trailer}`,
  );
}
