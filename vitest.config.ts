import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { FileCostReporter } from './test/support/run/file-costs.ts'
import { QuietReporter } from './test/support/run/quiet-reporter.ts'
import { SweepsFirst } from './test/support/run/sweeps-first.ts'

// Tests and their engines load the sources. With a cache, that takes a quarter of the time.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(
  new URL('node_modules/.cache/node', import.meta.url),
)

// A test's place and suffix say when it runs. CONTRIBUTING.md explains them.
const plain = '**/+([^.]).test.ts'
const alone = '**/*.alone.test.ts'
const elsewhere = 'test/!(integration)'
const mocking = { isolate: true, experimental: { viteModuleRunner: true } }
const patient = { testTimeout: 900_000, hookTimeout: 900_000 }

export default defineConfig({
  test: {
    pool: 'forks',
    // Tests wait part of their time for processes and protocols, so run one more worker than a
    // small machine has processors. Each further one would load and compile the sources again.
    maxWorkers: 3,
    // Node runs the sources itself, with a tenth less CPU time than through Vite. Generated codecs
    // have namespaces, and Node 22 cannot read `using`.
    experimental: { viteModuleRunner: parseInt(process.versions.node) < 24, nodeLoader: false },
    execArgv: ['--experimental-transform-types', '--disable-warning=ExperimentalWarning'],
    // These limits only end tests that hang. A slow machine must stay well below them.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    reporters: [new QuietReporter(), new FileCostReporter()],
    sequence: { sequencer: SweepsFirst },
    silent: 'passed-only',
    globalSetup: 'test/support/run/temporary-folder.ts',
    setupFiles: 'test/support/run/each-file.ts',
    // Files share their process and its modules: loading the sources takes each about 3 s.
    isolate: false,
    projects: [
      { name: 'short', include: [`${elsewhere}/${plain}`] },
      { name: 'short-alone', include: [`${elsewhere}/${alone}`], isolate: true },
      { name: 'long', include: ['test/**/*.long.test.ts'], ...patient },
      { name: 'long-integration', include: [`test/integration/${plain}`] },
      { name: 'long-integration-alone', include: [`test/integration/${alone}`], ...mocking },
      {
        name: 'root',
        include: ['test/**/*.root.test.ts'],
        ...patient,
        maxWorkers: 1,
        sequence: { groupOrder: 1 },
      },
      {
        name: 'quiet',
        include: ['test/**/*.quiet.test.ts'],
        ...patient,
        maxWorkers: 1,
        sequence: { groupOrder: 2 },
      },
    ].map((test) => ({ extends: true, test })),
  },
})
