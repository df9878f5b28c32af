import { snapshotManifest } from '../snapshot-manifest.ts';

/** Why an operator pinned a copy: `pinned.json` beside its manifest. */
const copyPin = snapshotManifest.shape.pin.unwrap();

export function formatCopyPin(pin: { readonly at: string; readonly reason: string }): string {
  return `${JSON.stringify(copyPin.parse(pin))}\n`;
}

/** Returns the reason of a pin. An unreadable pin also keeps its copy. */
export function pinReasonIn(text: string): string {
  try {
    return copyPin.parse(JSON.parse(text)).reason;
  } catch {
    return 'unknown reason';
  }
}
