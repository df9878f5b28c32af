// The layers of src/. A folder may import from lower layers, never from its own layer or above.
export const FLOORS = [
  ['base'],
  ['files'],
  ['identity'],
  ['formats', 'config', 'observe', 'procfs', 'wal'],
  ['audit', 'etcd', 'bbolt', 'mesh', 'supervisor', 'schedule', 'remote', 'sealing'],
  ['mvcc', 'discovery', 'invitation'],
  ['snapshot', 'restored-member'],
  ['history', 'member-data', 'temporary-etcd', 'offsite'],
  ['assessment'],
  ['backup', 'restore', 'restore-keys', 'membership'],
  ['test-restore', 'doctor', 'install', 'release'],
  ['http', 'page'],
  ['agent'],
  ['cli'],
];

const floorRules = FLOORS.flatMap((rooms, floor) =>
  rooms.map((room) => {
    const below = FLOORS.slice(0, floor).flat();
    return {
      name: `floor-${room}`,
      comment: `${room}/ may import only itself and: ${below.join(', ') || 'nothing'}. Name a port and let agent/ hand it in.`,
      severity: 'error',
      from: { path: `^src/${room}/` },
      to: { path: '^src/', pathNot: `^src/(${[room, ...below].join('|')})/` },
    };
  }),
);

// One room (or file) speaks to each outside thing; everyone else asks that room.
const owns = (name, packages, path) => ({
  name,
  comment: `${packages} is used in ${path} and nowhere else. Ask that room.`,
  severity: 'error',
  from: { path: '^src/', pathNot: path },
  to: { path: `(^|/)node_modules/(${packages})/|^(node:)?(${packages})$` },
});

// What decides: whole folders where there are some, else files. One on each line, so that two changes do not meet.
const PURE = {
  assessment: ['[a-z-]+'],
  'member-data': ['last-members'],
  snapshot: ['dates', 'keep-rules', 'ranking', 'retention'],
  wal: ['encode-[a-z-]+', 'new-log', 'raft-snapshot', 'request-for-new-cluster', 'write-kind'],
  bbolt: ['encode-page'],
  history: ['ancestry', 'history-status', 'merge-generations', 'raised-revisions', 'successors'],
  restore: [
    'epochs',
    'decide-clean',
    'expected-cluster',
    'hooks/hook-record',
    'layout',
    'phases',
    'plan-versions',
    'release-commands',
    'step-names',
    'gate/gate-verdict',
    'journal/journal-entries',
    'journal/replay-journal',
    'plan/[a-z-]+',
    'protocol/[a-z-]+',
    'report/(next-commands|operation-audit)',
  ],
  audit: ['audit-tally'],
  offsite: ['choose-copy', 'copy-names', 'upload-time'],
  membership: ['assess-etcd', 'decide-join', 'remaining-quorum'],
  release: ['decide-release'],
  'restore-keys': ['decide-key', 'snapshot-problems', 'compare-history', 'planned-writes', 'selection'],
  discovery: ['command-for', 'compare-settings', 'etcd-release', 'etcd-settings', 'launch', 'unit-launch'],
  'temporary-etcd': ['activity', 'etcd-flags'],
  'test-restore': ['compare-served'],
  supervisor: ['error-lines'],
  doctor: ['checks/[a-z]+'],
};
const pureFiles = Object.entries(PURE)
  .map(([room, files]) => `${room}/(${files.join('|')})`)
  .join('|');

export default {
  forbidden: [
    ...floorRules,
    owns('etcd-speaks-grpc', '@grpc/[^/]+|@bufbuild/[^/]+', '^src/etcd/'),
    owns('mesh-speaks-websocket', 'ws', '^src/mesh/'),
    owns('processes-start-in-base', 'execa|child_process', '^src/base/'),
    owns('remote-speaks-s3', '@aws-sdk/[^/]+|@smithy/[^/]+', '^src/remote/'),
    owns('one-door-to-cron', 'node-cron', '^src/schedule/'),
    owns('one-door-to-hash-wasm', 'hash-wasm', '^src/base/(bcrypt|crc32c)[.]ts$'),
    owns('compression-in-sealing', 'minizlib', '^src/sealing/'),
    owns('age-in-sealing', 'age-encryption', '^src/sealing/'),
    owns(
      'certificates-in-identity',
      '@peculiar/[^/]+|reflect-metadata',
      '^src/identity/make-certificate[.]ts$',
    ),
    owns('one-logger', 'pino', '^src/observe/'),
    owns('one-metrics-library', 'prom-client', '^src/observe/'),
    owns('schemas-in-two-rooms', 'zod', '^src/(formats|config)/'),
    owns('yaml-is-configuration', 'yaml', '^src/config/'),
    owns('cli-owns-commander', 'commander|@clack/prompts', '^src/cli/'),
    {
      name: 'settings-are-handed-in',
      comment: 'Rooms take the settings they are given; only agent/ and cli/ run the loader.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/(config|agent|cli)/|^src/main[.]ts$' },
      to: { path: '^src/config/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'assessment-decides-loss',
      comment: 'Only assessment/ computes what a restore loses. Call lossOf() there.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/assessment/' },
      to: { path: '^src/history/raised-revisions[.]ts$|^src/assessment/(assess-loss|newest-data)[.]ts$' },
    },
    {
      name: 'assessment-decides-quorum',
      comment: 'Only these files ask a member for its quorum. All others read the assessment.',
      severity: 'error',
      from: {
        path: '^src/',
        pathNot:
          '^src/(restore/inspect-host|membership/(serve-members|running-quorum)|agent/status|doctor/collect-etcd-facts|doctor/checks/member)[.]ts$',
      },
      to: { path: '^src/etcd/read-quorum[.]ts$' },
    },
    {
      name: 'only-its-thread-loads-the-aws-sdk',
      comment: 'The SDK would slow down the start of every command. Use RemoteCalls.',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/remote/|^src/remote-thread[.]ts$' },
      to: { path: '^src/remote/(open-remote-store|remote-jobs|s3-[a-z]+)[.]ts$' },
    },
    {
      name: 'http-sees-a-view',
      comment: 'The web faces know a view that is handed in, not the rooms behind it.',
      severity: 'error',
      from: { path: '^src/http/' },
      to: { path: '^src/', pathNot: '^src/(http|base|formats|observe)/' },
    },
    {
      name: 'page-runs-in-browsers',
      comment: 'Browsers have no Node.js modules, and the page has no packages: it must stay small.',
      severity: 'error',
      from: { path: '^src/page/' },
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
      name: 'inner-rooms-are-private',
      comment:
        'A subfolder (etcd/generated/) is private, except in base/ and formats/, which all layers share.',
      severity: 'error',
      from: { path: '^src/([^/]+)/' },
      to: { path: '^src/[^/]+/[^/]+/', pathNot: '^src/($1|base|formats)/' },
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
      name: 'no-dev-dependency-at-run-time',
      comment: 'Users install without devDependencies.',
      severity: 'error',
      from: { path: '^src/' },
      to: { dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'], dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'src-knows-no-test',
      comment: 'The product does not import its tests.',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^test/' },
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
