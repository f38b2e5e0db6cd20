/**
 * A test runner for Stryker that loads the tests once and keeps them in one process. Stryker's
 * runner for Vitest loads them again for each mutant, which takes longer than most tests.
 */
import { globSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

/** The first file replaces calls of `node:fs`, and must load before the product. */
const TEST_FILES = [
  'test/simulation/replication/*.test.ts',
  'test/simulation/two-phase/!(safeguards.long).test.ts',
  'test/unit/databases/replication/**/*.test.ts',
  'test/unit/databases/copies/read-positions.test.ts',
  'test/unit/queries/two-phase/**/*.test.ts',
  'test/unit/queries/placement/{consistent-reads,own-writes}.test.ts',
]
/** These tests change the product themselves, or take too long for what they add. */
const SKIPPED = /^(fails without|loses no write with sync=1 after|replays a run)/
/** No test waits for real time, so one that leaves the process idle for this long hangs. */
const IDLE_MS_MAX = 200
const PASSED = 0
const FAILED = 1

const stryker = (globalThis.__stryker__ ??= {})

class WarmRunner {
  #tests = new Map()
  #cleanUps = []
  #fail = () => undefined

  capabilities() {
    return { reloadEnvironment: false }
  }

  async init() {
    const urlOf = (path) => pathToFileURL(resolve(path)).href
    const standIn = urlOf('scripts/lab/mutation/vitest-stand-in.mjs')
    registerHooks({
      resolve: (name, context, next) =>
        next(name === 'vitest' && context.parentURL.includes('/test/') ? standIn : name, context),
    })
    const { collected, cleanUps } = await import(standIn)
    this.#cleanUps = cleanUps
    for (const file of TEST_FILES.flatMap((pattern) => globSync(pattern).sort())) {
      await import(urlOf(file))
      for (const [index, { name, run }] of collected.splice(0).entries()) {
        const id = `${file}#${index}`
        if (!SKIPPED.test(name))
          this.#tests.set(id, { id, file, name, run, ms: 0, runs: 0, kills: 0 })
      }
    }
    const { watchUnexpected } = await import(urlOf('src/base/background.ts'))
    watchUnexpected((error) => this.#fail(error))
    process.removeAllListeners('unhandledRejection')
    for (const event of ['unhandledRejection', 'uncaughtException'])
      process.on(event, (error) => this.#fail(error))
  }

  async dryRun() {
    const tests = []
    for (const test of this.#tests.values()) {
      const { id, name, file } = test
      stryker.currentTestId = id
      const failureMessage = await this.#run(test)
      const status = failureMessage === null ? PASSED : FAILED
      tests.push({
        id,
        name,
        fileName: resolve(file),
        status,
        failureMessage,
        timeSpentMs: test.ms,
      })
    }
    stryker.currentTestId = undefined
    return { status: 'complete', tests, mutantCoverage: stryker.mutantCoverage }
  }

  /** Begins with the tests that are quick, and have killed other mutants. */
  async mutantRun({ activeMutant, testFilter, hitLimit }) {
    const cost = ({ ms, runs, kills }) => (ms * (runs + 1)) / (kills + 1)
    const tests = (testFilter ?? [...this.#tests.keys()]).map((id) => this.#tests.get(id))
    Object.assign(stryker, { activeMutant: activeMutant.id, hitCount: 0, hitLimit })
    try {
      for (const [index, test] of tests.sort((a, b) => cost(a) - cost(b)).entries()) {
        const failureMessage = await this.#run(test)
        if (failureMessage === null) continue
        test.kills++
        return { status: 'killed', killedBy: [test.id], failureMessage, nrOfTests: index + 1 }
      }
      return { status: 'survived', nrOfTests: tests.length }
    } finally {
      Object.assign(stryker, { activeMutant: undefined, hitLimit: undefined })
    }
  }

  /** Returns the reason of a failure, or null. */
  async #run(test) {
    const [startMs, before] = [performance.now(), performance.eventLoopUtilization()]
    let failure = null
    const failed = Promise.withResolvers()
    this.#fail = (error) => (failure ??= String(error).slice(0, 200))
    const watchdog = setInterval(() => {
      if (performance.eventLoopUtilization(before).idle > IDLE_MS_MAX) failed.reject('it hangs')
    }, IDLE_MS_MAX / 4)
    await Promise.race([Promise.try(test.run), failed.promise]).catch(this.#fail)
    clearInterval(watchdog)
    for (const cleanUp of this.#cleanUps.splice(0).reverse()) await cleanUp()
    await nextTurn()
    test.runs++
    if (failure === null) test.ms = performance.now() - startMs
    return failure
  }
}

export const strykerPlugins = [
  { kind: 'TestRunner', name: 'warm', factory: () => new WarmRunner() },
]
