import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { QuietReporter } from './test/support/run/quiet-reporter.ts'

// Tests start hundreds of engines from the sources. Each takes a quarter of the time with a cache.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(
  new URL('node_modules/.cache/node', import.meta.url),
)

// A test's place and suffix say when it runs. CONTRIBUTING.md explains them.
const long = 'test/**/*.long.test.ts'
const root = 'test/**/*.root.test.ts'
const quiet = 'test/**/*.quiet.test.ts'
const short = 'test/**/+([^.]).test.ts'
const alone = 'test/**/*.alone.test.ts'
const patient = { testTimeout: 900_000, hookTimeout: 900_000 }

export default defineConfig({
  test: {
    pool: 'forks',
    // Tests wait part of their time for processes and protocols, so run one more worker than a
    // small machine has processors. Each further one would load and compile the sources again.
    maxWorkers: 3,
    // Keeps transformed modules between runs, which halves the import time of the test files.
    experimental: { fsModuleCache: true },
    // These limits only end tests that hang. A slow machine must stay well below them.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    reporters: [new QuietReporter()],
    silent: 'passed-only',
    globalSetup: 'test/support/run/temporary-folder.ts',
    setupFiles: ['test/support/run/own-runtime-folder.ts', 'test/support/unexpected-errors.ts'],
    projects: [
      // Short tests share their modules: loading them for each file takes longer than the tests.
      { name: 'short', include: [short], isolate: false },
      { name: 'alone', include: [alone] },
      { name: 'long', include: [long], ...patient },
      { name: 'root', include: [root], ...patient },
      { name: 'quiet', include: [quiet], ...patient, maxWorkers: 1, sequence: { groupOrder: 1 } },
    ].map((test) => ({ extends: true, test })),
  },
})
