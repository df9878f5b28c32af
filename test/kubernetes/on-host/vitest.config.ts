import { defineConfig } from 'vitest/config';

/** These tests run as root on a host of the lab, beside its kubelet or its engine. LIFEBOAT_ETCD_BIN must have an etcd there. */
// eslint-disable-next-line no-restricted-syntax -- vitest reads the default export
export default defineConfig({
  test: { include: ['test/**/*.on-host.ts'], testTimeout: 120_000, maxConcurrency: 12 },
});
