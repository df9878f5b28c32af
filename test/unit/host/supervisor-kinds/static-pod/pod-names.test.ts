import { describe, expect, test } from 'vitest';
import {
  containerIn,
  isLogDirectoryOf,
} from '../../../../../src/host/supervisor-kinds/static-pod/pod-names.ts';

const UID = 'd4a1c8f65136f5cf9b56e98b3cf9505d';

describe('the names of a static pod', () => {
  test.each([
    [`kube-system_etcd-node-1_${UID}`, true],
    [`kube-system_etcd-events-node-1_${UID}`, false],
    [`shop_etcd-node-1_${UID}`, false],
    ['kube-system_etcd-0_0b5c1a52-7c0e-4c1b-9d55-3f1f6f0e2a11', false],
  ])('%s has the logs of etcd: %s', (directory, expected) => {
    const pod = { namespace: 'kube-system', name: 'etcd', container: 'etcd', others: ['etcd-events', 'e'] };
    expect(isLogDirectoryOf(pod, directory)).toBe(expected);
  });

  test.each(['/var/lib/kubelet/pods', '/pods', ''])(
    'a container is found if its file system has the pods in "%s"',
    (pods) => {
      const mounts = `700 409 0:108 / / rw - overlay overlay rw\n709 703 8:1 ${pods}/${UID}/containers/etcd/5fdf2b3f /dev/termination-log rw - ext4 /dev/sda1 rw\n`;
      expect(containerIn(mounts)).toEqual({ uid: UID, container: 'etcd' });
    },
  );

  test('an ordinary pod cannot pass for a static one with a subPath', () => {
    const own = '0b5c1a52-7c0e-4c1b-9d55-3f1f6f0e2a11';
    const mounts = [
      `8 1 8:1 /pods/${own}/volumes/empty/${UID}/containers/etcd/5fdf2b3f /a rw - ext4 a rw`,
      `9 1 8:1 /pods/${own}/containers/app/0a1b2c3d /dev/termination-log rw - ext4 a rw`,
    ];
    expect(containerIn(mounts.join('\n'))).toEqual({ uid: own, container: 'app' });
  });

  test('a process that only sees the directory of a pod is in no container', () => {
    expect(
      containerIn(`9 1 8:1 /x /var/lib/kubelet/pods/${UID}/containers/etcd/5fdf2b3f rw - ext4 a rw`),
    ).toBeUndefined();
  });
});
