/** Mutation testing of takeover, handover, two-phase commit and the consistency of reads. */
export default {
  mutate: [
    'src/databases/replication/takeover/**/*.ts',
    'src/databases/replication/{handover/*,core/handover}.ts',
    'src/queries/two-phase/**/*.ts',
    'src/databases/{replication/copy-positions,copies/read-positions,local/await-write}.ts',
    'src/queries/placement/{consistent-reads,own-writes}.ts',
  ],
  plugins: ['./scripts/lab/mutation/runner.mjs', './scripts/lab/mutation/ignorer.mjs'],
  testRunner: 'warm',
  testRunnerNodeArgs: ['--experimental-transform-types', '--no-warnings'],
  ignorers: ['texts-and-assertions'],
  coverageAnalysis: 'perTest',
  // A mutant in code that runs while a module loads would need a new process.
  ignoreStatic: true,
  concurrency: 1,
  timeoutMS: 60_000,
  ignorePatterns: ['/*', '!/src', '!/test', '!/scripts', '!/package.json', '/test/released'],
  disableTypeChecks: false,
  tempDirName: '.mutation/sandboxes',
  incremental: true,
  incrementalFile: '.mutation/incremental.json',
  reporters: ['progress-append-only', 'clear-text', 'json'],
  clearTextReporter: { reportTests: false, logTests: false },
  jsonReporter: { fileName: '.mutation/report.json' },
}
