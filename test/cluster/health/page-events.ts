import { clusterStatus, type ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import type { LabHost } from '../../support/lab-cluster.ts';

/** Returns the state that a new viewer of the page gets. */
export async function readPageEvent({ monitoringUrl }: LabHost): Promise<ClusterStatus> {
  const leaving = new AbortController();
  const response = await fetch(`${monitoringUrl}/events`, { signal: leaving.signal });
  let text = '';
  try {
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk as Uint8Array).toString();
      const [, event] = /^data: (.*)\n\n/.exec(text) ?? [];
      if (event !== undefined) return clusterStatus.parse(JSON.parse(event));
    }
    throw new Error(`no event: ${text}`);
  } finally {
    leaving.abort();
  }
}
