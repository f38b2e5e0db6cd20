/** `npm run lab -- NAME`. docs/LAB.md has the methods and the results. */
import { command, FROM_SOURCES, inCheckout, type Run, runMenu, script } from '../menu.ts'
import { LabError } from './lab-error.ts'

/** A module that exports `runLab`. */
const lab =
  (path: string, ...first: readonly string[]): Run =>
  async (args) => {
    const { runLab } = (await import(path)) as { runLab: Run }
    return await runLab([...first, ...args])
  }
const membership = (experiment: string): Run => lab('./membership.ts', experiment)
const fuzz = command(
  `FUZZ_RUNS=${process.env['FUZZ_RUNS'] ?? 20_000}`,
  ...['vitest', 'run', '--testTimeout', '300000', 'test/unit/fuzz'],
)
const mutate = command(
  'EVERY_TEST=1',
  ...['npx', '--yes', '--package', '@stryker-mutator/core@10.1.1', 'stryker', 'run'],
  inCheckout('scripts/lab/mutation/stryker.config.mjs'),
)

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  // Not once: `timeout` sends the signal twice, and the second one would end the removal.
  process.on(signal, () => {
    process.stderr.write(`\n${signal}: removing the lab\n`)
    process.exit(130)
  })
}
try {
  process.exitCode = await runMenu('lab', {
    report: ['membership beside Serf: all of the next ten', membership('report')],
    kill: ['a member is killed', membership('kill')],
    cut: ['a member loses its network', membership('cut')],
    hang: ['a member hangs', membership('hang')],
    'kill-third': ['a third of the members are killed', membership('kill-third')],
    loss: ['packets are lost', membership('loss')],
    pause: ['members pause now and then', membership('pause')],
    idle: ['nothing happens', membership('idle')],
    join: ['a member joins', membership('join')],
    leave: ['a member leaves', membership('leave')],
    heal: ['a partition heals', membership('heal')],
    smoke: ['a short form of kill and join', membership('smoke')],
    deployed: ['nodes with the documented configuration fail', membership('deployed')],
    events: ['a member freezes, loses a link and dies: are the logs true?', membership('events')],
    large: ['100 nodes', lab('./large/main.ts')],
    restarts: ['hosts restart in overlapping turns', lab('./restarts.ts')],
    visitors: ['application nodes come and go', lab('./visitors/main.ts')],
    elect: ['leaders of the coordination group fail, beside etcd', lab('./elect/main.ts')],
    hosts: ['hosts reboot, upgrade and restore', lab('./hosts/main.ts')],
    concurrency: ['10,000 queries wait at once', script('scripts/lab/concurrency/main.mjs')],
    cost: ["the bytes that rdb cost counts, beside the kernel's", lab('./cost.ts')],

    postgres: ['PostgreSQL servers fail', lab('./postgres/main.ts')],
    patroni: ['primaries under Patroni fail', lab('./patroni/main.ts')],
    'cut-off': ['a node and its replica lose their network', lab('./cut-off/main.ts')],
    writers: ['servers that all take writes fail', lab('./writers/main.ts')],
    applications: [
      'Redmine, MediaWiki, PostGraphile and sysbench on replicas',
      lab('./applications/main.ts'),
    ],
    parity: [
      'a day of an application, directly and with failing replicas',
      lab('./parity/main.ts'),
    ],
    kills: ['a DuckDB primary is killed', lab('./kills/main.ts')],
    copies: ['a DuckDB primary and its followers fail', lab('./copies/main.ts')],
    takeover: ['a follower replaces its primary', lab('./takeover/main.ts')],
    archive: ['an archive meets faults, and all nodes are lost', lab('./archive/main.ts')],
    counters: ['a primary with concurrent writers fails', lab('./counters/main.ts')],
    transfers: ['transactions across databases meet faults', lab('./transfers/main.ts')],

    differential: [
      'nodes beside PostgreSQL itself',
      script('test/conformance/differential/main.ts'),
    ],
    dialect: [
      'SQL on DuckDB beside PostgreSQL',
      script('test/conformance/dialect/main.ts', FROM_SOURCES),
    ],
    dbt: ['a dbt project on DuckDB beside PostgreSQL', lab('./dbt/main.ts')],
    'round-trip': [
      'data files of real writers',
      script('test/conformance/round-trip/main.ts', FROM_SOURCES),
    ],
    'text-order': ['warnings about sorted text, beside the releases', lab('./text-order.ts')],
    sqllogic: ["DuckDB's own tests through a node", script('test/conformance/sqllogic/main.ts')],
    fuzz: ['the fuzzers, for FUZZ_RUNS rounds (20000)', fuzz],
    mutate: ['mutation testing of copies and transactions', mutate],
  })
} catch (error) {
  if (!(error instanceof LabError)) throw error
  process.stderr.write(`error: ${error.message}\n`)
  process.exitCode = 1
}
