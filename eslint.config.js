import js from '@eslint/js';
import vitest from '@vitest/eslint-plugin';
import { defineConfig, globalIgnores } from 'eslint/config';
import tseslint from 'typescript-eslint';

const KIND_NAME = '/^(systemd|process|command)$/';
// Code may show the kind, in a text, an object or a list. Each other use decides something.
const supervisorKind = {
  selector: [
    "MemberExpression[property.name='kind']:matches([object.name='supervisor'], [object.property.name='supervisor']):not(:matches(TemplateLiteral, Property, ArrayExpression, CallExpression[callee.name='expect']) > *)",
    "VariableDeclarator:matches([init.name='supervisor'], [init.property.name='supervisor']) > ObjectPattern > Property[key.name='kind']",
    "Property[key.name='supervisor'] > ObjectPattern > Property[key.name='kind']",
    // The section can have another name.
    `BinaryExpression:matches([left.name='kind'], [left.property.name='kind'])[right.value=${KIND_NAME}]`,
    `SwitchStatement:has(> SwitchCase[test.value='systemd'])`,
  ].join(', '),
  message: 'Do not test supervisor.kind. Add a question to SupervisorKind, so that each kind must answer it.',
};

const restrictedSyntax = [
  supervisorKind,
  {
    selector: 'ObjectExpression > SpreadElement > ObjectExpression',
    message: 'Write the properties directly.',
  },
  { selector: 'TSEnumDeclaration', message: 'Use a union of string literals, or an object `as const`.' },
  { selector: 'ExportDefaultDeclaration', message: 'Export by name, so that it has one name everywhere.' },
  {
    selector: "CallExpression[callee.name='setInterval']",
    message: 'Loops wait: run, then sleep until the next turn.',
  },
  {
    selector: "ImportDeclaration[source.value='zod'] > ImportSpecifier[imported.name='z']",
    message: 'Use `import * as z`. Otherwise the bundle has all of zod, and each command starts later.',
  },
];

const dateNow = {
  selector: "CallExpression[callee.object.name='Date'][callee.property.name='now']",
  message: 'Take a Clock: base/time/clock.ts.',
};
const processExit = {
  selector: "CallExpression[callee.object.name='process'][callee.property.name='exit']",
  message: 'Only main.ts ends the process.',
};
const hasQuorum = {
  selector: "MemberExpression[property.name='hasQuorum'], ObjectPattern > Property[key.name='hasQuorum']",
  message: 'Only assessment/ interprets hasQuorum: quorumOfMember() there knows "unknown".',
};
const recommendedCommand = {
  selector:
    ':matches(Literal[value=/lifeboat (member (rejoin|replace|start)|restore (plan|run|undo))/], TemplateElement[value.raw=/lifeboat (member (rejoin|replace|start)|restore (plan|run|undo))/])',
  message: 'Only advice/ recommends a command that changes members or data. Use advice/commands.ts.',
};
const processEnv = {
  selector: "MemberExpression[object.name='process'][property.name='env']",
  message: 'Settings are handed in; only config/ reads the environment.',
};

export default defineConfig(
  globalIgnores(['dist/', 'coverage/', 'src/etcd/generated/']),
  js.configs.recommended,
  {
    files: ['**/*.ts'],
    extends: [tseslint.configs.strictTypeChecked, tseslint.configs.stylisticTypeChecked],
    // One program for all files. The project service updates its program for each file that it opens.
    languageOptions: { parserOptions: { project: ['tsconfig.json', 'src/agent/page/tsconfig.json'] } },
    rules: {
      '@typescript-eslint/no-floating-promises': ['error', { ignoreVoid: false }],
      '@typescript-eslint/switch-exhaustiveness-check': 'error',
      '@typescript-eslint/strict-void-return': 'error',
      '@typescript-eslint/consistent-type-imports': ['error', { fixStyle: 'inline-type-imports' }],
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      '@typescript-eslint/no-import-type-side-effects': 'error',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { ignoreRestSiblings: true, ignoreUsingDeclarations: true },
      ],
      // The compiler allows no enum, and this rule is one of the slowest.
      '@typescript-eslint/no-unsafe-enum-assignment': 'off',
      // A number in a message is what it looks like.
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true }],
      // `throw` ends the flow either way, and `return await` keeps the caller in the stack trace.
      '@typescript-eslint/return-await': ['error', 'always'],
    },
  },
  {
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      eqeqeq: 'error',
      'no-console': 'error',
      'max-lines': ['error', { max: 500, skipBlankLines: true, skipComments: true }],
      'max-lines-per-function': ['error', { max: 60, skipBlankLines: true, skipComments: true }],
      'max-params': ['error', 4],
      // A switch over a closed union is one decision, however many words the union has.
      complexity: ['error', { max: 10, variant: 'modified' }],
      'no-restricted-syntax': ['error', ...restrictedSyntax],
    },
  },
  {
    files: ['src/**/*.ts'],
    ignores: ['src/base/time/clock.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        ...[...restrictedSyntax, dateNow, processExit, processEnv, hasQuorum, recommendedCommand],
      ],
    },
  },
  {
    // The advice itself, the text of the commands, and the hints of the public errors.
    files: ['src/{health/advice,cli}/**/*.ts', 'src/base/errors/error-codes.ts'],
    rules: {
      'no-restricted-syntax': ['error', ...restrictedSyntax, dateNow, processExit, processEnv, hasQuorum],
    },
  },
  {
    files: ['src/host/config/**/*.ts', 'src/main.ts'],
    rules: { 'no-restricted-syntax': ['error', ...restrictedSyntax] },
  },
  {
    // The one interpretation.
    files: ['src/health/assessment/members/member-quorum.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        ...[...restrictedSyntax, dateNow, processExit, processEnv, recommendedCommand],
      ],
    },
  },
  {
    // One table of public codes; splitting it would only hide half of them.
    files: ['src/base/errors/error-codes.ts'],
    rules: { 'max-lines': 'off' },
  },
  {
    // The transitions of a machine are read side by side.
    files: ['src/recovery/restore/{protocol/coordinator,protocol/participant,gate/gate-verdict}.ts'],
    rules: { complexity: ['error', { max: 16, variant: 'modified' }] },
  },
  {
    files: ['{test,tools}/**/*.ts'],
    extends: [vitest.configs.recommended],
    rules: {
      'max-lines-per-function': 'off',
      'vitest/expect-expect': ['error', { assertFunctionNames: ['expect', 'expect*'] }],
      'vitest/no-conditional-expect': 'error',
      // A named helper that asserts is how scenarios stay readable.
      'vitest/no-standalone-expect': 'off',
    },
  },
  {
    files: ['**/*.js', '**/*.mjs'],
    languageOptions: { globals: { process: 'readonly', console: 'readonly', URL: 'readonly' } },
    rules: { 'no-console': 'off', 'no-restricted-syntax': 'off' },
  },
  {
    files: ['**/*.cjs'],
    languageOptions: { globals: { process: 'readonly', Buffer: 'readonly' } },
  },
  {
    files: ['*.config.ts', '*.config.js', '.dependency-cruiser.js'],
    rules: { 'no-restricted-syntax': 'off' },
  },
);
