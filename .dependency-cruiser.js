// The layers of src/, lowest first. A folder imports only itself and earlier folders. In a folder with
// parts, a part imports only itself and parts in earlier groups.
export const LAYERS = {
  base: [],
  formats: [],
  etcd: [
    ['generated', 'bbolt', 'wal'],
    ['client', 'mvcc'],
    ['data-directory', 'kubernetes'],
  ],
  host: [
    ['procfs', 'identity', 'audit'],
    ['config', 'supervisor'],
    ['discovery'],
    ['supervisor-kinds'],
    ['temporary-etcd', 'install'],
  ],
  mesh: [],
  backup: [
    ['schedule', 'stores', 'sealing', 'catalog', 'pieces'],
    ['archive', 'take'],
    ['peers', 'offsite', 'points'],
    ['changes'],
  ],
  health: [['history', 'member-data'], ['assessment'], ['advice'], ['survey'], ['doctor']],
  recovery: [
    ['restore', 'keys', 'start-guard', 'fence'],
    ['rejoin', 'test-restore', 'namespace'],
    ['release', 'sources'],
  ],
  agent: [['http', 'reload', 'page'], ['parts'], ['status', 'background'], ['control', 'monitoring', 'open']],
  cli: [],
};

// The libraries in the program. They are devDependencies, because the bundle contains them: users download none.
const LIBRARIES = [
  '@aws-sdk/client-s3',
  '@aws-sdk/credential-provider-ini',
  '@bufbuild/protobuf',
  '@clack/prompts',
  '@grpc/grpc-js',
  '@noble/ciphers',
  '@peculiar/x509',
  '@smithy/node-http-handler',
  'age-encryption',
  'commander',
  'execa',
  'fast-string-width',
  'hash-wasm',
  'http-proxy-agent',
  'https-proxy-agent',
  'minizlib',
  'node-cron',
  'pino',
  'prom-client',
  'reflect-metadata',
  'ws',
  'yaml',
  'zod',
];

const only = (folder, inside, allowed) => ({
  name: `layer-${folder}`,
  comment: `${folder}/ may import only: ${allowed.join(', ')}.`,
  severity: 'error',
  from: { path: `^src/${folder}/` },
  to: { path: `^src/${inside}`, pathNot: `^src/${inside}(${allowed.join('|')})/` },
});
const layerRules = Object.entries(LAYERS).flatMap(([folder, groups], layer) => [
  only(folder, '', Object.keys(LAYERS).slice(0, layer + 1)),
  ...groups.flatMap((parts, group) =>
    parts.map((part) => only(`${folder}/${part}`, `${folder}/`, [part, ...groups.slice(0, group).flat()])),
  ),
]);

// Each package that speaks to the outside is imported in one place only.
const owns = (name, packages, path) => ({
  name,
  comment: `${packages} is used in ${path} and nowhere else. Call the code there.`,
  severity: 'error',
  from: { path: '^src/', pathNot: path },
  to: { path: `(^|/)node_modules/(${packages})/|^(node:)?(${packages})$` },
});

// The files that decide, by part. A decision has no effects. Only these files may say "Pure."
const PURE = {
  'health/assessment': ['[a-z-]+'],
  'health/advice': ['[a-z-]+'],
  'health/member-data': ['last-members'],
  'backup/catalog': ['base-index', 'dates', 'keep-rules', 'ranking', 'retention'],
  'etcd/wal': ['encode-[a-z-]+', 'new-log', 'raft-snapshot', 'request-for-new-cluster', 'write-kind'],
  'etcd/bbolt': ['encode-page'],
  'health/history': ['ancestry', 'history-status', 'merge-generations', 'raised-revisions', 'successors'],
  'recovery/restore': [
    'api-server-record',
    'epochs',
    'decide-clean',
    'expected-cluster',
    'hooks/hook-record',
    'layout',
    'phases',
    'plan-versions',
    'step-names',
    'gate/gate-verdict',
    'journal/journal-entries',
    'journal/replay-journal',
    'plan/[a-z-]+',
    'protocol/[a-z-]+',
    'report/(next-commands|operation-audit)',
  ],
  'host/audit': ['audit-tally'],
  'backup/offsite': [
    'choose-copy',
    'clusters-in-store',
    'copy-names',
    'extend-trust',
    'stored-window',
    'upload-time',
    'log/(expire-pieces|piece-names|stored-facts)',
  ],
  'backup/archive': ['choose-start', 'piece-retention'],
  'backup/changes': ['choose-cluster'],
  'backup/pieces': ['coverage'],
  'backup/points': [
    'choose-point',
    'compare-replayed',
    'log-chains',
    'plan-proof',
    'point-bases',
    'point-manifest',
  ],
  'cli/changes': ['find-deletions', 'way-back'],
  'host/config': ['find-kit-gap'],
  'recovery/sources': ['choose-source'],
  'recovery/rejoin': ['assess-etcd', 'decide-join', 'lost-hosts', 'may-add-member'],
  'recovery/release': ['decide-release'],
  'recovery/keys': ['decide-key', 'snapshot-problems', 'compare-history', 'planned-writes', 'selection'],
  'recovery/namespace': ['leave-out', 'order-writes'],
  'host/discovery': [
    'command-for',
    'compare-settings',
    'draft-keep',
    'etcd-release',
    'etcd-settings',
    'launch',
    'unit-launch',
  ],
  'host/temporary-etcd': ['activity', 'etcd-flags', 'replay-round'],
  'recovery/test-restore': ['compare-served'],
  'host/supervisor': ['error-lines'],
  'host/supervisor-kinds': ['static-pod/pod-names'],
  'health/doctor': ['checks/[a-z]+'],
};
export const pureFiles = Object.entries(PURE)
  .map(([part, files]) => `${part}/(${files.join('|')})`)
  .join('|');

export default {
  forbidden: [
    ...layerRules,
    owns('etcd-speaks-grpc', '@grpc/[^/]+|@bufbuild/[^/]+', '^src/etcd/(client|generated)/'),
    owns('mesh-speaks-websocket', 'ws', '^src/mesh/'),
    owns('processes-start-in-base', 'execa|child_process', '^src/base/'),
    owns('stores-speak-s3', '@aws-sdk/[^/]+|@smithy/[^/]+|https?-proxy-agent', '^src/backup/stores/'),
    owns('cron-in-schedule', 'node-cron', '^src/backup/schedule/'),
    owns('hash-wasm-in-base', 'hash-wasm', '^src/base/(bcrypt|crc32c)[.]ts$'),
    owns('compression-in-sealing', 'minizlib', '^src/backup/sealing/'),
    owns('age-in-sealing', 'age-encryption', '^src/backup/sealing/'),
    owns(
      'certificates-in-identity',
      '@peculiar/[^/]+|reflect-metadata',
      '^src/host/identity/make-certificate[.]ts$',
    ),
    owns('one-logger', 'pino', '^src/base/log/'),
    owns('one-metrics-library', 'prom-client', '^src/agent/monitoring/metrics[.]ts$'),
    owns('schemas-in-formats-and-config', 'zod', '^src/(formats|host/config)/'),
    owns('yaml-is-configuration', 'yaml', '^src/host/config/'),
    owns('cli-owns-commander', 'commander|@clack/prompts', '^src/cli/'),
    {
      name: 'settings-are-handed-in',
      comment: 'Pass settings as parameters. Only agent/ and cli/ load the configuration.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(host/config|agent|cli)/|^src/main[.]ts$' },
      to: {
        path: '^src/host/config/',
        // These read or edit the settings of etcd, not those of the agent.
        pathNot: '^src/host/config/(etcd-command|etcd-config-file|pod-manifest-edit)[.]ts$',
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'assessment-decides-loss',
      comment: 'Only assessment/ computes what a restore loses. Call lossOf() there.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/health/(assessment|advice)/' },
      to: {
        path: '^src/health/history/raised-revisions[.]ts$|^src/health/assessment/(assess-loss|newest-data)[.]ts$',
      },
    },
    {
      name: 'assessment-decides-quorum',
      comment: 'Only readMember() in health/survey/ asks a member for its quorum.',
      severity: 'error',
      from: {
        path: '^src/',
        pathNot: '^src/health/survey/read-member[.]ts$',
      },
      to: { path: '^src/etcd/client/read-quorum[.]ts$' },
    },
    {
      name: 'only-its-thread-loads-the-aws-sdk',
      comment: 'The SDK would slow down the start of every command. Use RemoteCalls.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/backup/stores/|^src/remote-thread[.]ts$' },
      to: { path: '^src/backup/stores/(remote-jobs|s3-[a-z]+)[.]ts$' },
    },
    {
      name: 'http-sees-a-view',
      comment: 'The HTTP servers get their data as a parameter. They import no feature.',
      severity: 'error',
      from: { path: '^src/agent/http/' },
      to: { path: '^src/', pathNot: '^src/(agent/http|base|formats)/' },
    },
    {
      name: 'page-runs-in-browsers',
      comment: 'Browsers have no Node.js modules, and the page has no packages: it must stay small.',
      severity: 'error',
      from: { path: '^src/agent/page/' },
      to: { dependencyTypes: ['core', 'npm'] },
    },
    {
      name: 'decisions-are-pure',
      comment: 'These files decide; they never read a clock, a disk, a socket or a process.',
      severity: 'error',
      from: {
        path: `^src/(${pureFiles})[.]ts$`,
      },
      to: { dependencyTypes: ['core'], pathNot: '^(node:)?path(/posix)?$' },
    },
    {
      name: 'subfolders-of-a-part-are-private',
      comment: 'A subfolder of a part, such as recovery/restore/plan/, is private to that part.',
      severity: 'error',
      from: { path: '^src/([^/]+/[^/]+)' },
      to: {
        path: '^src/(etcd|host|backup|health|recovery)/[^/]+/[^/]+/',
        pathNot: '^src/($1|etcd/generated)/',
      },
    },
    {
      name: 'generated-code-is-for-the-client',
      comment: 'Use etcd/client/.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/etcd/(client|generated)/' },
      to: { path: '^src/etcd/generated/' },
    },
    {
      name: 'mesh-internals-are-private',
      comment: 'Links and file transfers are private to mesh/. Use Mesh.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/mesh/' },
      to: { path: '^src/mesh/(link|files)/' },
    },
    {
      name: 'no-barrels',
      comment: 'Import the file that has what you need.',
      severity: 'error',
      from: {},
      to: { path: '^src/.*/index[.]ts$' },
    },
    {
      name: 'no-cycles',
      comment: 'Two files that need each other are one file, or three.',
      severity: 'error',
      from: { path: '^src/' },
      to: { circular: true },
    },
    {
      name: 'no-orphans',
      comment: 'Nothing imports it: delete it, or connect it.',
      severity: 'error',
      from: { orphan: true, path: '^src/', pathNot: '^src/(main|thread|remote-thread)[.]ts$' },
      to: {},
    },
    {
      name: 'nothing-missing',
      comment: 'It does not resolve.',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true },
    },
    {
      name: 'no-tool-in-the-program',
      comment: 'The program contains all that it imports. Add a new library to LIBRARIES.',
      severity: 'error',
      from: { path: '^src/' },
      to: {
        dependencyTypes: ['npm', 'npm-dev', 'npm-no-pkg', 'npm-unknown'],
        dependencyTypesNot: ['type-only'],
        pathNot: `(^|/)node_modules/(${LIBRARIES.join('|')})/`,
      },
    },
    {
      name: 'src-knows-no-test',
      comment: 'The product does not import its tests or tools.',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|tools)/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    // Without it, type-only imports are invisible.
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    detectProcessBuiltinModuleCalls: true,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};
