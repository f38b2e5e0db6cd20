/** One run of the counters lab: clients write while the primary is killed or hands over. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { collect } from '../../../test/support/collect.ts'
import type { Report } from '../report.ts'
import { eventually, OWN_COPY } from '../copies/site.ts'
import { LabError } from '../lab-error.ts'
import { DATABASE, HOSTS } from '../takeover/voting-hosts.ts'
import { Clients } from './clients.ts'
import { type Change, judge } from './judge.ts'
import { LoopbackSite } from './site.ts'
import { type Counter, COUNTERS_SQL, SCHEMA } from './tables.ts'
import { WAYS } from './ways.ts'

/** The mean time between two faults. */
const CALM_MS = 4_000
/** A killed primary that returns before a follower has taken over stays the primary. */
const KILLS_MAX = 5

export interface Settings {
  readonly seed: number
  /** Faults go on for this long, and for at least a takeover and a handover. 0: one takeover. */
  readonly forMs: number
  readonly checkout: string | undefined
}

export class Run {
  readonly #site: LoopbackSite
  readonly #clients: Clients
  readonly #settings: Settings
  readonly #random: Random
  readonly #faults = { kills: 0, takeovers: 0, handovers: 0, 'refused handovers': 0 }

  constructor(folder: string, settings: Settings) {
    this.#site = new LoopbackSite(folder)
    this.#clients = new Clients(this.#site)
    this.#settings = settings
    this.#random = createRandom(settings.seed)
  }

  async report(): Promise<Report> {
    const site = this.#site
    const clients = this.#clients
    try {
      await site.start(SCHEMA, this.#settings.checkout)
      await site.settled()
      clients.start(this.#settings.seed)
      const problems = await this.#disturb()
      await clients.stop()
      const { figures, violations } = judge(clients.changes, await this.#equalCounters())
      for (const host of HOSTS)
        if (site.node(host).hasCrashed) problems.push(`host${host} has ended by itself`)
      return { figures: { ...this.#faults, ...figures }, violations: [...problems, ...violations] }
    } catch (error) {
      if (!(error instanceof LabError)) throw error
      return { figures: this.#faults, violations: [error.message] }
    } finally {
      await Promise.all([clients.stop(), site.stop()])
      const lines = clients.changes.map((change) => `${JSON.stringify(change)}\n`)
      writeFileSync(join(site.folder, 'history.jsonl'), lines.join(''))
    }
  }

  /** Returns the reason if the run ended early, so that the data is judged all the same. */
  async #disturb(): Promise<string[]> {
    const faults = this.#faults
    const { forMs } = this.#settings
    const untilMs = performance.now() + forMs
    try {
      await this.#calm()
      while (faults.takeovers === 0) {
        if (faults.kills === KILLS_MAX)
          throw new LabError(`no follower took over after any of ${KILLS_MAX} kills`)
        await this.#kill()
        await this.#calm()
      }
      for (let step = 0; forMs > 0 && (step === 0 || performance.now() < untilMs); step++) {
        await (step % 2 === 0 ? this.#handOver() : this.#kill())
        await this.#calm()
      }
      await this.#completeWays()
      return []
    } catch (error) {
      if (!(error instanceof LabError)) throw error
      return [error.message]
    }
  }

  /** Lets the clients work, at least until each host has had a change acknowledged. */
  async #calm(): Promise<void> {
    const from = this.#clients.changes.length
    await delay(CALM_MS * (0.5 + this.#random()))
    await eventually('an acknowledged change at each host', () => {
      const done = this.#acknowledged(from)
      const missing = HOSTS.filter((host) => !done.some((change) => change.host === host))
      if (missing.length > 0) throw new Error(`there is none at host${missing.join(' and host')}`)
    })
  }

  /** Runs only the ways that have not committed yet. On a slow machine, they lose every race. */
  #completeWays(): Promise<void> {
    return eventually('an acknowledged change in each way', () => {
      const done = new Set(this.#acknowledged(0).map(({ way }) => way))
      const missing = WAYS.filter(({ name }) => !done.has(name))
      this.#clients.ways = missing
      if (missing.length > 0)
        throw new Error(`there is none for: ${missing.map(({ name }) => name).join('; ')}`)
    })
  }

  #acknowledged(from: number): Change[] {
    return this.#clients.changes.slice(from).filter(({ outcome }) => outcome === 'acknowledged')
  }

  async #kill(): Promise<void> {
    const site = this.#site
    const { primary } = await site.settled()
    progress(`killing host${primary}, the primary`)
    await site.node(primary).kill(true)
    this.#faults.kills++
    await delay(500 + this.#random() * 1_500)
    await site.node(primary).client()
    if ((await site.settled()).primary !== primary) this.#faults.takeovers++
  }

  async #handOver(): Promise<void> {
    const { primary, follower, third } = await this.#site.settled()
    const target = this.#random() < 0.5 ? follower : third
    progress(`handing over from host${primary} to host${target}`)
    try {
      await this.#site.promote(target)
      this.#faults.handovers++
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      progress(`the handover was refused: ${error.message}`)
      this.#faults['refused handovers']++
    }
  }

  #equalCounters(): Promise<Counter[]> {
    const read = async (host: number): Promise<unknown[]> => {
      const client = await this.#site.node(host).client()
      const sql = `/*+ rdb: ${OWN_COPY} */ ${COUNTERS_SQL}`
      return await collect((await client.query(sql, { database: DATABASE })).rows())
    }
    return eventually('equal copies', async () => {
      const copies = await Promise.all(HOSTS.map(read))
      if (new Set(copies.map((rows) => JSON.stringify(rows))).size > 1)
        throw new Error('they differ')
      return copies[0] as Counter[]
    })
  }
}

function progress(text: string): void {
  process.stderr.write(`  ${new Date().toISOString().slice(11, -1)}: ${text}\n`)
}
