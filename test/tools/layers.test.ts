import { execa } from 'execa';
import { copyFile, mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

interface Cruise {
  readonly summary: {
    readonly totalCruised: number;
    readonly error: number;
    readonly violations: readonly {
      readonly from: string;
      readonly to: string;
      readonly rule: { readonly name: string };
    }[];
  };
}

/** A small project: sound files, and one with a wrong import for each rule. */
const SAMPLE_FILES: Readonly<Record<string, string>> = {
  'src/main.ts': `import './cli/sound.ts';`,
  'src/cli/sound.ts': `import '../agent/sound.ts'; import 'commander';`,
  'src/agent/sound.ts': `import { config } from '../host/config/sound.ts'; import '../etcd/client/sound.ts'; export const agent = config;`,
  'src/etcd/client/sound.ts': `import { low } from '../../base/sound.ts'; import '../generated/inner.ts'; export const etcd = low;`,
  'src/mesh/sound.ts': `import type { Config } from '../host/config/sound.ts'; import './link/inner.ts'; export const mesh: Config = 1;`,
  'src/mesh/link/inner.ts': `export const inner = 1;`,
  'src/etcd/generated/inner.ts': `export const inner = 1;`,
  'src/host/config/sound.ts': `import { low } from '../../base/sound.ts'; import 'zod'; import 'yaml'; export type Config = number; export const config = low;`,
  'src/base/sound.ts': `import 'execa'; export const low = 1;`,

  'src/base/upwards.ts': `import '../etcd/client/sound.ts';`,
  'src/etcd/upwards-by-type.ts': `import type { agent } from '../agent/sound.ts'; export type A = typeof agent;`,
  'src/etcd/mvcc/sideways.ts': `import '../client/sound.ts';`,
  'src/recovery/rejoin/private.ts': `import '../../health/doctor/checks/inner.ts';`,
  'src/health/doctor/checks/inner.ts': `export const inner = 1;`,
  'src/recovery/rejoin/step.ts': `import '../restore/steps/inner.ts';`,
  'src/recovery/restore/steps/inner.ts': `export const inner = 1;`,
  'src/agent/link.ts': `import '../mesh/link/inner.ts';`,
  'src/agent/page/agent.ts': `import '../sound.ts';`,
  'src/mesh/round.ts': `import './about.ts';`,
  'src/mesh/about.ts': `import './round.ts';`,
  'src/mesh/grpc.ts': `import '@grpc/grpc-js';`,
  'src/recovery/keys/processes.ts': `import 'execa';`,
  'src/recovery/keys/child.ts': `import 'node:child_process';`,
  'src/recovery/keys/required-child.ts': `process.getBuiltinModule('node:child_process');`,
  'src/recovery/keys/schema.ts': `import 'zod';`,
  'src/recovery/keys/yaml.ts': `import 'yaml';`,
  'src/recovery/keys/log.ts': `import 'pino';`,
  'src/recovery/keys/socket.ts': `import 'ws';`,
  'src/recovery/keys/cron.ts': `import 'node-cron';`,
  'src/recovery/keys/bucket.ts': `import '@aws-sdk/client-s3';`,
  'src/recovery/keys/encryption.ts': `import 'age-encryption';`,
  'src/recovery/keys/certificate.ts': `import '@peculiar/x509';`,
  'src/recovery/keys/sum.ts': `import 'hash-wasm';`,
  'src/recovery/keys/compression.ts': `import 'minizlib';`,
  'src/recovery/keys/metrics.ts': `import 'prom-client';`,
  'src/agent/prompts.ts': `import '@clack/prompts';`,
  'src/backup/schedule/settings.ts': `import { config } from '../../host/config/sound.ts'; export const cron = config;`,
  'src/agent/http/feature.ts': `import '../../etcd/client/sound.ts';`,
  'src/agent/page/disk.ts': `import 'node:fs';`,
  'src/etcd/client/read-quorum.ts': `import '../../base/sound.ts'; export const quorum = 1;`,
  'src/health/history/raised-revisions.ts': `export const raised = 1;`,
  'src/recovery/restore/loss.ts': `import '../../health/history/raised-revisions.ts';`,
  'src/recovery/restore/quorum.ts': `import '../../etcd/client/read-quorum.ts';`,
  'src/recovery/restore/inside.ts': `import '../../etcd/generated/inner.ts';`,
  'src/recovery/restore/operation/layout.ts': `import 'node:fs';`,
  'src/recovery/restore/plan/plan-restore.ts': `import 'node:path'; import '../steps/inner.ts';`,
  'src/backup/stores/s3/s3-store.ts': `export const store = 1;`,
  'src/recovery/restore/store.ts': `import '../../backup/stores/s3/s3-store.ts';`,
  'src/etcd/bbolt/index.ts': `export const barrel = 1;`,
  'src/etcd/bbolt/barrel.ts': `import './index.ts';`,
  'src/etcd/bbolt/alone.ts': `export const alone = 1;`,
  'src/etcd/bbolt/missing.ts': `import './nowhere.ts';`,
  'src/etcd/bbolt/tool.ts': `import 'fast-check';`,
  'src/etcd/bbolt/test.ts': `import '../../../test/helper.ts';`,
  'test/helper.ts': `export const helper = 1;`,
};

const BREACHES: readonly [breach: string, file: string, rule: string][] = [
  ['a folder that imports a higher layer', 'src/base/upwards.ts', 'layer-base'],
  ['a type from a higher layer', 'src/etcd/upwards-by-type.ts', 'layer-etcd'],
  ['a part that imports its neighbour', 'src/etcd/mvcc/sideways.ts', 'layer-etcd/mvcc'],
  ['the subfolder of another part', 'src/recovery/rejoin/private.ts', 'subfolders-of-a-part-are-private'],
  [
    'an inner part that imports a higher one',
    'src/recovery/restore/plan/plan-restore.ts',
    'layer-recovery/restore/plan',
  ],
  ['a step of a restore elsewhere', 'src/recovery/rejoin/step.ts', 'restore-internals-are-private'],
  ['a link outside mesh', 'src/agent/link.ts', 'mesh-internals-are-private'],
  ['a page that imports the agent', 'src/agent/page/agent.ts', 'layer-agent/page'],
  ['two files that need each other', 'src/mesh/about.ts', 'no-cycles'],
  ['a page that needs Node', 'src/agent/page/disk.ts', 'page-runs-in-browsers'],
  ['gRPC outside etcd', 'src/mesh/grpc.ts', 'etcd-speaks-grpc'],
  ['execa outside base', 'src/recovery/keys/processes.ts', 'processes-start-in-base'],
  ['child_process outside base', 'src/recovery/keys/child.ts', 'processes-start-in-base'],
  [
    'child_process through getBuiltinModule',
    'src/recovery/keys/required-child.ts',
    'processes-start-in-base',
  ],
  ['a schema outside formats and config', 'src/recovery/keys/schema.ts', 'schemas-in-formats-and-config'],
  ['YAML outside config', 'src/recovery/keys/yaml.ts', 'yaml-is-configuration'],
  ['a second logger', 'src/recovery/keys/log.ts', 'one-logger'],
  ['a WebSocket outside mesh', 'src/recovery/keys/socket.ts', 'mesh-speaks-websocket'],
  ['a checksum library outside base', 'src/recovery/keys/sum.ts', 'hash-wasm-in-base'],
  ['a compression library outside sealing', 'src/recovery/keys/compression.ts', 'compression-in-sealing'],
  ['the AWS SDK outside stores', 'src/recovery/keys/bucket.ts', 'stores-speak-s3'],
  ['age outside sealing', 'src/recovery/keys/encryption.ts', 'age-in-sealing'],
  ['a second maker of certificates', 'src/recovery/keys/certificate.ts', 'certificates-in-identity'],
  ['a command that loads the AWS SDK', 'src/recovery/restore/store.ts', 'only-its-thread-loads-the-aws-sdk'],
  ['cron outside schedule', 'src/recovery/keys/cron.ts', 'cron-in-schedule'],
  ['metrics outside monitoring', 'src/recovery/keys/metrics.ts', 'one-metrics-library'],
  ['prompts outside cli', 'src/agent/prompts.ts', 'cli-owns-commander'],
  ['a loss that is computed outside assessment', 'src/recovery/restore/loss.ts', 'assessment-decides-loss'],
  [
    'a member that is asked for its quorum elsewhere',
    'src/recovery/restore/quorum.ts',
    'assessment-decides-quorum',
  ],
  ['a folder that loads settings itself', 'src/backup/schedule/settings.ts', 'settings-are-handed-in'],
  ['an HTTP server that imports a feature', 'src/agent/http/feature.ts', 'http-sees-a-view'],
  ['generated code outside the client', 'src/recovery/restore/inside.ts', 'generated-code-is-for-the-client'],
  ['a decision that reads the disk', 'src/recovery/restore/operation/layout.ts', 'decisions-are-pure'],
  ['a barrel', 'src/etcd/bbolt/barrel.ts', 'no-barrels'],
  ['a file that nobody needs', 'src/etcd/bbolt/alone.ts', 'no-orphans'],
  ['an import of nothing', 'src/etcd/bbolt/missing.ts', 'nothing-missing'],
  ['a tool in the program', 'src/etcd/bbolt/tool.ts', 'no-tool-in-the-program'],
  ['a product that imports its tests', 'src/etcd/bbolt/test.ts', 'src-knows-no-test'],
];

let rulesBroken: ReadonlyMap<string, readonly string[]>;
let configuredRules: readonly string[];

beforeAll(async () => {
  await using sample = await temporaryDirectory();
  for (const [path, text] of Object.entries(SAMPLE_FILES)) {
    await mkdir(join(sample.path, dirname(path)), { recursive: true });
    await writeFile(join(sample.path, path), `${text}\n`);
  }
  for (const file of ['.dependency-cruiser.js', 'tsconfig.json', 'package.json']) {
    await copyFile(join(ROOT, file), join(sample.path, file));
  }
  await symlink(join(ROOT, 'node_modules'), join(sample.path, 'node_modules'));
  const { violations } = (await cruise(sample.path)).summary;
  rulesBroken = new Map(
    Object.keys(SAMPLE_FILES).map((file) => [
      file,
      violations.filter(({ from }) => from === file).map(({ rule }) => rule.name),
    ]),
  );
  const { default: plan } = (await import(join(ROOT, '.dependency-cruiser.js'))) as {
    default: { forbidden: readonly { name: string }[] };
  };
  configuredRules = plan.forbidden.map(({ name }) => name);
});

test.each(BREACHES)('%s is reported', (_, file, rule) => {
  expect(rulesBroken.get(file)).toContain(rule);
});

test('every rule has a breach that shows that it works; the layers share theirs', () => {
  const shown = new Set(BREACHES.map(([, , rule]) => rule));
  expect(configuredRules.filter((name) => !shown.has(name) && !name.startsWith('layer-'))).toEqual([]);
});

test('what is sound is not reported', () => {
  const sound = [...rulesBroken].filter(([file]) =>
    /sound|inner[.]ts|main[.]ts|plan-decision|helper/.test(file),
  );
  expect(sound.length).toBeGreaterThan(6);
  // Nobody imports the pure decision in the sample.
  expect(sound.flatMap(([, rules]) => rules).filter((rule) => rule !== 'no-orphans')).toEqual([]);
});

test('the repository keeps the rules, and was really read', async () => {
  const { summary } = await cruise(ROOT);
  expect(summary.totalCruised).toBeGreaterThan(50);
  expect(summary.violations.map(({ from, to, rule }) => `${rule.name}: ${from} -> ${to}`)).toEqual([]);
});

test('each file that says "Pure." is checked as a pure one', async () => {
  const { pureFiles } = (await import(join(ROOT, '.dependency-cruiser.js'))) as { pureFiles: string };
  const { stdout } = await execa('grep', ['-rlF', 'Pure.', 'src'], { cwd: ROOT, lines: true });
  expect(stdout.filter((path) => !new RegExp(`^src/(${pureFiles})[.]ts$`).test(path))).toEqual([]);
});

async function cruise(directory: string): Promise<Cruise> {
  const { stdout } = await execa(
    join(ROOT, 'node_modules/.bin/depcruise'),
    ['--config', '.dependency-cruiser.js', '--output-type', 'json', 'src', 'test'],
    { cwd: directory, reject: false, maxBuffer: 64 * 1024 * 1024 },
  );
  return JSON.parse(stdout) as Cruise;
}
