import { expect, test } from 'vitest';
import { takeEnvironment } from '../../../../../src/host/config/load/environment.ts';

test('removes the variables of systemd, so that child processes do not inherit them', () => {
  const variables = { PATH: '/bin', NOTIFY_SOCKET: '/run/n', WATCHDOG_USEC: '30000000', WATCHDOG_PID: '7' };
  expect(takeEnvironment(variables, 7)).toEqual({
    path: '/bin',
    notifySocket: '/run/n',
    watchdogUsec: 30_000_000,
  });
  expect(variables).toEqual({ PATH: '/bin' });
});

test('ignores a watchdog for another process', () => {
  expect(takeEnvironment({ PATH: '/bin', WATCHDOG_USEC: '30000000', WATCHDOG_PID: '8' }, 7)).toEqual({
    path: '/bin',
  });
});

test.each(['', '0', '-5', 'soon'])('ignores the watchdog interval %j', (usec) => {
  expect(takeEnvironment({ PATH: '/bin', WATCHDOG_USEC: usec, NOTIFY_SOCKET: '' }, 7)).toEqual({
    path: '/bin',
  });
});

test('reads the path of the configuration file from the environment', () => {
  expect(takeEnvironment({ PATH: '/bin', LIFEBOAT_CONFIG: '/etc/x.yaml' }, 7)).toEqual({
    path: '/bin',
    configFile: '/etc/x.yaml',
  });
});
