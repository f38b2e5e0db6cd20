/**
 * Prints failures, skipped tests and a summary, and nothing for a file that passes. With
 * EVERY_TEST=1, as in CI, a skipped test fails the run unless expected-skips.ts has its reason.
 */
import { globSync } from 'node:fs'
import { DefaultReporter, type TestModule } from 'vitest/node'
import { expectedSkip } from './expected-skips.ts'

/** Without a terminal, a line shows this often that the run goes on. */
const PROGRESS_MS = 60_000

export class QuietReporter extends DefaultReporter {
  #ended = 0
  #shownMs = performance.now()

  protected override printTestModule(file: TestModule): void {
    this.#ended++
    if (file.state() === 'failed') {
      // The details come at the end, which a run that is cut off does not reach.
      const failed = [...file.children.allTests('failed')].flatMap(
        (test) => test.result().errors ?? [],
      )
      const [error] = [...file.errors(), ...failed]
      this.log(`failed: ${file.relativeModuleId}: ${error?.message.split('\n', 1)[0] ?? ''}`)
    }
    if (this.isTTY || performance.now() - this.#shownMs < PROGRESS_MS) return
    this.#shownMs = performance.now()
    this.log(`${this.#ended} files have run`)
  }

  override onTestRunEnd(...outcome: Parameters<DefaultReporter['onTestRunEnd']>): void {
    const [files, , reason] = outcome
    // A filter by name, a failed hook and an interrupt also leave tests out.
    if (this.ctx.config.testNamePattern === undefined && reason !== 'interrupted')
      for (const file of files) if (file.ok()) this.#reportSkips(file)
    const all = globSync('test/**/*.test.ts', { cwd: this.ctx.config.root })
    this.log(`This run had ${files.length} of all ${all.length} test files.`)
    super.onTestRunEnd(...outcome)
  }

  #reportSkips(file: TestModule): void {
    const isStrict = process.env['EVERY_TEST'] === '1'
    const skipped = [...file.children.allTests('skipped')].map((test) => {
      const name = `${file.relativeModuleId} > ${test.fullName}`
      const { note = 'this system lacks what it needs' } = test.result() as { note?: string }
      const expected = expectedSkip(name)
      const isFault = isStrict && expected === undefined
      if (isFault) process.exitCode = 1
      return {
        name,
        verdict: `${isFault ? 'FAILED, since skipped' : 'skipped'} (${expected ?? note})`,
      }
    })
    for (const [verdict, tests] of Map.groupBy(skipped, ({ verdict }) => verdict)) {
      const what =
        tests.length === 1 ? tests[0]?.name : `${tests.length} tests of ${file.relativeModuleId}`
      this.log(`${verdict}: ${what}`)
    }
  }
}
