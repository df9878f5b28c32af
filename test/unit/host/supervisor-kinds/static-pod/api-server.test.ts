import { describe, expect, test } from 'vitest';
import {
  describeNotReady,
  readyUrlsOf,
} from '../../../../../src/host/supervisor-kinds/static-pod/api-server.ts';

describe('the API server of this host', () => {
  test.each([
    [['--advertise-address=10.0.0.100'], 'https://127.0.0.1:6443/readyz'],
    [['--bind-address', '10.0.0.1', '--secure-port=8443'], 'https://10.0.0.1:8443/readyz'],
    [['--bind-address=::'], 'https://127.0.0.1:6443/readyz'],
    [['--bind-address=::'], 'https://[::1]:6443/readyz'],
  ])('with %j is asked at %s', (flags, url) => {
    expect(readyUrlsOf(['kube-apiserver', ...flags])).toContain(url);
  });

  test('is described by the checks that fail, or else by its status', () => {
    const body = '[+]ping ok\n[-]etcd failed: reason withheld\n[-]informer-sync failed: reason withheld\n';
    expect(describeNotReady({ status: 500, body })).toBe('waits for etcd, informer-sync');
    expect(describeNotReady({ status: 401, body: 'Unauthorized' })).toBe('has status 401');
  });
});
