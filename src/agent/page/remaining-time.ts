import { TransferRate } from '../../base/time/transfer-rate.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';

type HostView = OperationView['hosts'][number];

/** Estimates how long each host still needs for its transfer, from the byte counts of the last seconds. */
export class RemainingTime {
  #transfers = new Map<string, { readonly step: string | undefined; readonly rate: TransferRate }>();
  #leftMs = new Map<string, number>();

  /** @param atMs - When the view arrived. */
  add({ hosts }: Pick<OperationView, 'hosts'>, atMs: number): void {
    this.#leftMs.clear();
    for (const { agent, step, bytes, totalBytes } of hosts) {
      if (bytes === undefined || totalBytes === undefined) continue;
      const known = this.#transfers.get(agent);
      const transfer =
        known !== undefined && known.step === step ? known : { step, rate: new TransferRate() };
      this.#transfers.set(agent, transfer);
      const bytesPerSecond = transfer.rate.add(atMs, bytes) ?? 0;
      if (bytesPerSecond >= 1 && bytes < totalBytes)
        this.#leftMs.set(agent, ((totalBytes - bytes) * 1000) / bytesPerSecond);
    }
  }

  /** In milliseconds, or `undefined` without a transfer or before there is an estimate. */
  of({ agent }: Pick<HostView, 'agent'>): number | undefined {
    return this.#leftMs.get(agent);
  }
}
