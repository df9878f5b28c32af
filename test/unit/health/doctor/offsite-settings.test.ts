import { expect, test } from 'vitest';
import { checkOffsiteSettings } from '../../../../src/health/doctor/checks/offsite-settings.ts';
import type { SettingsFacts } from '../../../../src/health/doctor/context.ts';
import { offsiteHashes } from '../../../../src/host/config/offsite/compare-offsite.ts';
import { parseOffsite } from '../../../../src/host/config/offsite/offsite-text.ts';

function host(agent: string, s3?: object, others: object = {}): SettingsFacts['own'] {
  const section =
    s3 && parseOffsite({ s3: { bucket: 'backups', ...s3 }, encryptTo: 'none', ...others }, agent);
  return { agent, hasStore: section !== undefined, hashes: section && offsiteHashes(section) };
}

function findings(own: SettingsFacts['own'], peers: SettingsFacts['peers'], canJoin = true): string[] {
  const checks = checkOffsiteSettings({ own, peers, canJoin, missingFiles: [], recoveryFile: undefined });
  return checks.map(({ status, found, hint = '' }) => `${status}: ${found}. ${hint}`);
}

test('hosts may differ in their files, their proxy and their throttle, and an earlier release is not compared', () => {
  const other = host('h2', { caFile: '/ca.pem', proxy: 'none' }, { throttle: true, everyMinutes: 30 });
  expect(findings(host('h1', {}), [other, { agent: 'h3', hasStore: true, hashes: undefined }])).toEqual([]);
  expect(findings(host('h1'), [host('h2')])).toEqual([]);
});

test('a host without the settings is named on every host, with the way to get them', () => {
  const advice =
    /^warn: .* none on h2\. .*run `lifeboat invite h2` on h1, and each printed command on its host/;
  expect(findings(host('h1', {}), [host('h2')])).toEqual([expect.stringMatching(advice)]);
  expect(findings(host('h2'), [host('h1', {})])).toEqual([expect.stringMatching(advice)]);
  expect(findings(host('h2'), [host('h1', {})], false).join()).toContain('copy `snapshots.offsite`');
});

test('each host without the settings gets its own token, because a token works once', () => {
  expect(findings(host('h1', {}), [host('h2'), host('h3')]).join()).toContain(
    'run `lifeboat invite h2` and `lifeboat invite h3` on h1',
  );
});

test('different settings are named by their keys', () => {
  expect(findings(host('h1', {}), [host('h2', { prefix: 'prod' }, { readOnly: true })]).join()).toContain(
    'h2 has other off-site settings than h1: readOnly, s3.prefix',
  );
});
