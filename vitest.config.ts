import { fileURLToPath } from 'node:url'
import zlib from 'node:zlib'
import { defineConfig } from 'vitest/config'

// Tests start hundreds of engines from the sources. Each takes a quarter of the time with a cache.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(
  new URL('node_modules/.cache/node', import.meta.url),
)

/** Tests that measure the heap of their process, and so need one of their own. */
const heapTests = [
  'test/unit/query-protocol/garbage.test.ts',
  'test/unit/servers/postgres/wire/client-messages.test.ts',
  'test/unit/base/streams/framing.test.ts',
  'test/unit/base/process/buffer-collection.test.ts',
]

/** Simulations that replace calls of Node.js, and so need a process of their own. */
const replacingTests = ['test/simulation/replication/*.test.ts']

/**
 * Meshes that live through minutes of failures, long simulations, PostgreSQL servers in every
 * setting, and guides that run from their first command to their last: `npm run test:long`. The
 * other projects prove the same on a smaller scale; for guides, that each shown command, flag and
 * error code exists.
 */
const long = [
  ...[
    'admission',
    'advice',
    'backup',
    'compression',
    'configuration',
    'cost',
    'differing-copies',
    'explain-route',
    'failures',
    'first-minute',
    'flood',
    'keys-rotation',
    'large-result',
    'latency',
    'lease-run',
    'library',
    'mesh-settings',
    'messages',
    'operators',
    'partition',
    'rejoin',
    'rolling-restart',
    'slow-node',
    'transactions',
    'warnings',
    'write-outcomes',
  ].map((name) => `test/integration/node/${name}.test.ts`),
  ...[
    'across-databases',
    'administrator',
    'caching',
    'commands',
    'connect',
    'coordination',
    'copies',
    'data-files',
    'developer',
    'loading-data',
    'messages',
    'operations',
    'postgresql',
    'routing',
    'takeover',
    'transactions',
    'user',
  ].map((name) => `test/docs/guide-${name}.test.ts`),
  'test/differential/differential.test.ts',
  'test/dialect/{port,table}.test.ts',
  'test/integration/servers/postgres/values.test.ts',
  // The same programs as in test/released.
  'test/docs/examples.test.ts',
  'test/docs/generated-pages.test.ts',
  'test/docs/readme-commands.test.ts',
  'test/integration/cli/completion-hostile.test.ts',
  'test/integration/cli/lost-node.test.ts',
  'test/integration/cli/terminal.test.ts',
  'test/integration/engines/files/tables/lakes.test.ts',
  'test/integration/engines/files/tables/many-files.test.ts',
  'test/integration/engines/duckdb/served-file.test.ts',
  'test/integration/engines/duckdb/conflicts/{pairs,isolation}.test.ts',
  'test/integration/servers/postgres/isolation.test.ts',
  'test/integration/databases/edited-file.test.ts',
  'test/integration/databases/file-owners.test.ts',
  'test/integration/databases/replication/*.test.ts',
  'test/integration/engines/processes.test.ts',
  'test/integration/monitoring/certificate-alert.test.ts',
  'test/integration/monitoring/quiet-hour.test.ts',
  'test/integration/coordination/etcd/failures.test.ts',
  'test/integration/coordination/etcd/nodes.test.ts',
  'test/integration/coordination/etcd/tls.test.ts',
  'test/integration/coordination/restores.test.ts',
  ...[
    'dashboard',
    'dashboard-accessibility',
    'dashboard-activity',
    'dashboard-databases',
    'forecast',
    'history-packing',
    'member-tables',
    'mesh-tables',
    'prometheus',
    'wrong-settings',
  ].map((name) => `test/integration/monitoring/${name}.test.ts`),
  'test/integration/servers/access.test.ts',
  'test/integration/servers/postgres/advisory-locks.test.ts',
  'test/integration/servers/postgres/limits.test.ts',
  'test/integration/servers/postgres/relay/client-state.test.ts',
  'test/integration/servers/postgres/mesh-login.test.ts',
  'test/integration/servers/postgres/read-only.test.ts',
  'test/integration/servers/postgres/roles.test.ts',
  'test/integration/servers/postgres/relay/pool.test.ts',
  'test/integration/servers/postgres/writes-at-any-node.test.ts',
  ...[
    'authentication',
    'contract',
    'consistency',
    'failover',
    'full-server',
    'no-primary',
    'addresses',
    'pooler',
    'pglogical',
    'citus',
    'managed-servers',
    'restrictions',
    'rolling-restart',
    'servers-elsewhere',
    'server',
    'reported-errors',
    'versions',
  ].map((name) => `test/integration/engines/postgres/${name}.test.ts`),
  ...[
    'canary',
    'failures',
    'query-log',
    'relief',
    'replica-node',
    'sessions',
    'sessions-elsewhere',
  ].map((name) => `test/integration/servers/postgres/relay/${name}.test.ts`),
  ...['first-statements', 'node-clients', 'programs', 'psql', 'users'].map(
    (name) => `test/integration/servers/postgres/clients/${name}.test.ts`,
  ),
  'test/integration/servers/postgres/catalog/recorded-statements.test.ts',
  'test/integration/servers/postgres/duckdb-rules.test.ts',
  'test/integration/servers/postgres/catalog/migrations.test.ts',
  'test/released/sql-answers.test.ts',
  'test/simulation/consensus/consensus.test.ts',
  'test/simulation/two-phase/safeguards.test.ts',
  'test/simulation/coordinates.test.ts',
  'test/simulation/membership-scenarios.test.ts',
  'test/simulation/routing.test.ts',
]

/**
 * Long tests that continuous integration runs as root, while an ordinary user runs all others. They
 * make network namespaces or mounts, or install packages with the caller's configuration of npm.
 */
const root = [
  ...['addresses', 'joining', 'network', 'two-hop'].map(
    (name) => `test/integration/lab/${name}.test.ts`,
  ),
  'test/docs/guide-production.test.ts',
  'test/integration/monitoring/recording.test.ts',
  'test/integration/node/returning.test.ts',
  'test/released/mixed-versions.test.ts',
]

/** Checks against a released version that start no engine and no process. */
const releasedPure = ['commands', 'messages', 'settings'].map(
  (name) => `test/released/${name}.test.ts`,
)

/** These tests write samples with Zstandard, which the oldest supported Node lacks. */
const beyondThisNode =
  'zstdCompressSync' in zlib ? [] : ['test/integration/engines/files/{read,append}-text.test.ts']

export default defineConfig({
  test: {
    pool: 'forks',
    // Tests wait much of their time for processes and protocols, so run twice as many workers as a
    // small machine has processors.
    maxWorkers: 4,
    // Keeps transformed modules between runs, which halves the import time of the test files.
    experimental: { fsModuleCache: true },
    // These limits only end tests that hang. A slow machine must stay well below them.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    setupFiles: ['test/support/own-runtime-folder.ts', 'test/support/unexpected-errors.ts'],
    projects: [
      // Tests without side effects share a module graph: loading it for each file takes longer
      // than the tests.
      {
        extends: true,
        test: {
          name: 'pure',
          isolate: false,
          include: [
            'test/{unit,property,contract,simulation,fuzz,dialect,differential,round-trip}/**/*.test.ts',
            ...releasedPure,
          ],
          exclude: [...heapTests, ...replacingTests, ...long],
        },
      },
      // Tests with sockets, engines and processes.
      {
        extends: true,
        test: {
          name: 'real',
          include: [
            'test/{integration,docs,released}/**/*.test.ts',
            ...heapTests,
            ...replacingTests,
          ],
          exclude: [...long, ...root, ...releasedPure, ...beyondThisNode],
        },
      },
      {
        extends: true,
        test: { name: 'long', include: long, testTimeout: 360_000, hookTimeout: 360_000 },
      },
      {
        extends: true,
        test: { name: 'root', include: root, testTimeout: 360_000, hookTimeout: 360_000 },
      },
    ],
  },
})
