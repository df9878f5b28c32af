import { parseStoredJson } from '../../base/encodings/stored-json.ts';
import { firstVersion } from '../fields/identifiers.ts';
import { snapshotManifest } from '../snapshot/snapshot-manifest.ts';

/** Why an operator pinned a copy: `pinned.json` beside its manifest. */
const copyPin = snapshotManifest.shape.pin.unwrap().extend({ version: firstVersion });

/** Writes no version, because hosts with 0.1.0 refuse unknown fields. */
export function formatCopyPin(pin: { readonly at: string; readonly reason: string }): string {
  return `${JSON.stringify(copyPin.parse(pin))}\n`;
}

/** Returns the reason of a pin. An unreadable pin also keeps its copy. */
export function pinReasonIn(text: string): string {
  const found = parseStoredJson(text, copyPin, 'pin');
  if (found.state === 'read') return found.value.reason;
  return found.state === 'newer' ? found.problem : 'unknown reason';
}
