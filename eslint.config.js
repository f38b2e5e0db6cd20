import stylistic from '@stylistic/eslint-plugin'
import regexp from 'eslint-plugin-regexp'
import tseslint from 'typescript-eslint'

const clockAndChance = [
  'Date',
  'performance',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
  'process',
  'Buffer',
  'crypto',
]

/** eslint-plugin-regexp misses this form, whose time doubles with each repetition. */
const lazyInRepeatedGroup = {
  selector: String.raw`Literal[regex.pattern=/[.\]][*+]\?[^()]*\)[*+]/]`,
  message: 'A lazy wildcard in a repeated group backtracks exponentially. Use src/sql/lexer.ts.',
}

export default tseslint.config(
  {
    ignores: [
      'dist/**',
      'node_modules/**',
      'src/**/wire/generated/**',
      'coverage/**',
      '.mutation/**',
      'test/released/*/**',
    ],
  },
  ...tseslint.configs.recommended,
  {
    // Prettier wraps the code; this holds the comments, which it leaves alone.
    plugins: { '@stylistic': stylistic },
    rules: {
      '@stylistic/max-len': [
        'error',
        {
          code: 100,
          ignoreUrls: true,
          ignoreStrings: true,
          ignoreTemplateLiterals: true,
          ignoreRegExpLiterals: true,
        },
      ],
    },
  },
  {
    files: ['src/**/*.ts', 'test/**/*.ts'],
    rules: {
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { argsIgnorePattern: '^_', ignoreRestSiblings: true },
      ],
      'no-console': 'error',
      eqeqeq: 'error',
    },
  },
  {
    files: ['src/**/*.ts'],
    rules: {
      '@typescript-eslint/no-restricted-imports': [
        'error',
        ...['node:http', 'node:https'].map((name) => ({
          name,
          allowTypeImports: true,
          message: 'This loads fetch and WebSocket, too: 13 MB. Use process.getBuiltinModule().',
        })),
      ],
      'no-restricted-properties': [
        'error',
        {
          object: 'AbortSignal',
          property: 'any',
          message: 'Node 22 loses timeouts there. Use anySignal() of base/any-signal.ts.',
        },
      ],
    },
  },
  {
    // A node has one thread, so one slow match stops all of its clients.
    files: ['src/**/*.ts'],
    plugins: { regexp },
    rules: {
      'regexp/no-super-linear-backtracking': ['error', { report: 'potential' }],
      'regexp/no-super-linear-move': 'error',
      'no-restricted-syntax': ['error', lazyInRepeatedGroup],
    },
  },
  {
    // The rule against floating promises in .oxlintrc.json sees only statements, and so misses
    // `() => void work()`.
    files: ['src/**/*.ts'],
    ignores: ['src/monitoring/dashboard/page/**'],
    rules: {
      'no-void': 'error',
    },
  },
  {
    // .dependency-cruiser.js holds the imports of the same files.
    files: ['src/**/core/**/*.ts', 'src/sql/**/*.ts'],
    rules: {
      'no-restricted-globals': ['error', ...clockAndChance],
      'no-restricted-properties': [
        'error',
        {
          object: 'Math',
          property: 'random',
          message: 'Chance comes in as an argument (base/core/random.ts).',
        },
      ],
      'no-restricted-syntax': [
        'error',
        lazyInRepeatedGroup,
        { selector: 'AwaitExpression', message: 'A machine never awaits.' },
        {
          selector: 'FunctionDeclaration[async=true], ArrowFunctionExpression[async=true]',
          message: 'A machine never awaits.',
        },
      ],
    },
  },
)
