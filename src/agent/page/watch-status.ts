import type { ClusterStatus } from '../../formats/status/cluster-status.ts';

interface Watcher {
  readonly onStatus: (status: ClusterStatus) => void;
  /** Called when the connection is lost, and after each attempt that fails. */
  readonly onLost: () => void;
}

/** The agent sends a status every ten seconds. If a host hangs, one takes 15 seconds longer. */
const SILENCE_MS = 45_000;
const RETRY_MS = 2000;

/**
 * Receives the status of the cluster from the agent, and reconnects for ever. `EventSource` gives up if the agent
 * refuses a connection, and does not notice a connection that died without an error.
 */
export function watchStatus({ onStatus, onLost }: Watcher): void {
  const source = new EventSource('events');
  let silence = setTimeout(retry, SILENCE_MS);
  source.addEventListener('message', ({ data }: MessageEvent<string>) => {
    clearTimeout(silence);
    silence = setTimeout(retry, SILENCE_MS);
    onStatus(JSON.parse(data) as ClusterStatus);
  });
  source.addEventListener('error', retry);

  function retry(): void {
    clearTimeout(silence);
    source.close();
    onLost();
    setTimeout(watchStatus, RETRY_MS, { onStatus, onLost });
  }
}
