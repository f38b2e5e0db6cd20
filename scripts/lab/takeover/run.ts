/** One run of the takeover lab: its hosts, its clients and its findings. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { collect } from '../../../test/support/collect.ts'
import type { Report } from '../report.ts'
import { eventually, OWN_COPY } from '../copies/site.ts'
import { LabError } from '../lab-error.ts'
import { Clients, isWrite, SCHEMA } from './clients.ts'
import { describeCall, type Kept, KEPT_SQL, lostWrites, staleReads, strayWrites } from './judge.ts'
import type { SickFaultName } from './sick-faults.ts'
import { type Plan, Site } from './site.ts'
import { DATABASE, HOSTS, type Parts, SYNCHRONOUS } from './voting-hosts.ts'

const EXAMPLES_MAX = 10

export interface Settings {
  readonly seed: number
  readonly isShort: boolean
  /** The number of faults, kills, cuts or commits; undefined for the default of the scenario. */
  readonly runs: number | undefined
  /** The size of a table that nobody changes. */
  readonly megabytes: number
  readonly checkout: string | undefined
  /** The kinds of faults in the scenario `sick`, and their place; undefined for all. */
  readonly faults: readonly SickFaultName[] | undefined
  readonly at: keyof Parts | undefined
  /** The number of its first fault, from 1. */
  readonly from: number
}

export interface Scenario {
  readonly plan: (folder: string) => Partial<Plan> | Promise<Partial<Plan>>
  readonly play: (run: Run) => Promise<void>
}

export class Run implements Report {
  readonly figures: Record<string, number | string> = {}
  readonly violations: string[] = []
  readonly settings: Settings
  /** Chooses the faults. The clients have chance of their own, since they race. */
  readonly random: Random
  readonly site: Site
  readonly clients: Clients
  /** The fault with which new hosts go on, if these have not recovered from the one before. */
  resumeFrom: number | null = null

  private constructor(site: Site, settings: Settings) {
    this.settings = settings
    this.site = site
    this.random = createRandom(settings.seed)
    this.clients = new Clients(site, createRandom(settings.seed + 1))
  }

  static async of(scenario: Scenario, folder: string, settings: Settings): Promise<Run> {
    const plan = await scenario.plan(folder)
    const megabytes = Math.max(settings.megabytes, plan.megabytesMin ?? 0)
    // These rows take 8 bytes each, and do not compress.
    const ballast = `SELECT hash(range) AS n FROM range(${(megabytes * 1e6) / 8})`
    const site = new Site(folder, {
      ...{ copies: 3, settings: SYNCHRONOUS, hasOwnDisks: false, checkout: settings.checkout },
      schema: `${SCHEMA}; CREATE TABLE ballast AS ${ballast}`,
      ...plan,
    })
    const run = new Run(site, settings)
    try {
      await site.start()
      await scenario.play(run)
    } catch (error) {
      if (!(error instanceof LabError)) throw error
      run.violations.push(error.message)
    } finally {
      await run.#end()
    }
    return run
  }

  /** Prints a step with the time of the history, and with that of the nodes' logs. */
  progress(text: string): void {
    const time = new Date().toISOString().slice(11, -1)
    process.stderr.write(`  ${Math.round(performance.now())} ms, ${time}: ${text}\n`)
  }

  /** A short run judges no figure. */
  note(figure: string, value: number, max = Infinity): void {
    this.figures[figure] = Number(value.toPrecision(3))
    if (value > max && !this.settings.isShort)
      this.violations.push(`${figure} is ${this.figures[figure]}, and may be ${max}`)
  }

  report(violations: readonly string[]): void {
    const more = violations.length - EXAMPLES_MAX
    this.violations.push(
      ...violations.slice(0, EXAMPLES_MAX),
      ...(more > 0 ? [`${more} more`] : []),
    )
  }

  /** Stops the clients, waits until all copies are equal, and returns what they have kept. */
  async finish(): Promise<Kept> {
    const { site, clients } = this
    await clients.stop()
    const kept = await eventually('equal copies', async () => {
      const contents = await Promise.all(site.copies.map((host) => this.#contentOf(host)))
      if (new Set(contents.map((content) => JSON.stringify(content))).size > 1)
        throw new Error('they differ')
      return contents[0]?.kept ?? []
    })
    const { calls } = clients
    const writes = Map.groupBy(calls.filter(isWrite), ({ outcome }) => outcome)
    this.figures['calls'] = calls.length
    for (const outcome of ['done', 'refused', 'unknown'] as const)
      this.figures[`writes, ${outcome}`] = writes.get(outcome)?.length ?? 0
    const logs = HOSTS.map((host) => site.logOf(host)).join('')
    this.figures['takeovers'] = logs.split('This node has taken over the writes').length - 1
    const rows = new Map(kept.map(({ id, n }) => [Number(id), Number(n)]))
    this.figures['lost writes'] = lostWrites(calls, rows).length
    const reads = calls.filter(({ input, outcome }) => input?.kind === 'read' && outcome === 'done')
    this.figures['reads'] = reads.length
    this.figures['stale reads'] = staleReads(calls).length
    this.report(strayWrites(calls, rows))
    const unanswered = calls.filter(({ error }) => error?.includes('Query read timeout') === true)
    this.report(unanswered.map((call) => `${describeCall(call)} got no answer`))
    return rows
  }

  /** Like `finish`, for settings under which no acknowledged write may be lost. */
  async finishLossless(): Promise<void> {
    const lost = lostWrites(this.clients.calls, await this.finish())
    this.report(lost.map((call) => `${describeCall(call)} is lost`))
  }

  async #contentOf(
    host: number,
  ): Promise<Record<'kept' | 'values', Array<Record<string, unknown>>>> {
    const client = await this.site.node(host).client()
    const ask = async (sql: string): Promise<Array<Record<string, unknown>>> =>
      await collect(
        (await client.query(`/*+ rdb: ${OWN_COPY} */ ${sql}`, { database: DATABASE })).rows(),
      )
    return { kept: await ask(KEPT_SQL), values: await ask('SELECT v FROM registers ORDER BY k') }
  }

  async #end(): Promise<void> {
    const { site, clients } = this
    try {
      for (const host of HOSTS)
        if (site.node(host).hasCrashed) this.violations.push(`host${host} has ended by itself`)
      await Promise.all([clients.stop(), site.stop()])
      const lines = clients.calls.map((call) => `${JSON.stringify(call)}\n`)
      writeFileSync(join(site.folder, 'history.jsonl'), lines.join(''))
    } finally {
      site.remove()
    }
  }
}
