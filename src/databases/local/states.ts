/**
 * Tells the mesh what the engines of this node can do: whether each is ready, primary or replica,
 * and how far a replica is behind. Engines that never change cost nothing.
 */
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import type { DatabaseOffer } from '../../mesh/membership/core/types.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { Listeners } from '../../base/listeners.ts'
import type { Primaries } from '../writer/primaries.ts'

export interface EngineListener {
  /** A database was added or removed, or what its copy tells has changed. */
  handleOffers?(offers: readonly DatabaseOffer[]): void
  /** A database became ready or stopped being ready. */
  handleReadiness?(): void
}

export interface EngineStatesParts {
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly monitor: Pick<LoadMonitor, 'setReadyDatabases'>
  readonly listeners: Listeners<EngineListener>
  readonly primaries: Primaries
}

export class EngineStates {
  readonly #parts: EngineStatesParts
  readonly #unsubscribe = new Map<QueryEngine, () => void>()
  #isRefusing = false
  #ready: string | null = ''
  #hasLags = false
  #offers: string

  constructor(parts: EngineStatesParts) {
    this.#parts = parts
    parts.primaries.handleEngines()
    parts.primaries.onChange = () => {
      this.#handleChange()
    }
    this.#offers = JSON.stringify(this.offers)
    this.refresh()
    for (const engine of parts.engines.values()) this.#subscribe(engine)
  }

  /** What the record of this node tells of its databases. */
  get offers(): DatabaseOffer[] {
    const { engines, primaries } = this.#parts
    return [...engines.values()]
      .filter(({ isPrivate }) => isPrivate !== true)
      .map((engine) => {
        const { database: name, role, kind } = engine
        const server = primaries.serverOf(engine)
        return { name, role, engine: kind, ...(server === undefined ? {} : { server }) }
      })
  }

  /** Call it after adding the engine to `engines`. */
  handleAdded(engine: QueryEngine): void {
    this.#subscribe(engine)
    this.#handleChange()
  }

  /** Call it after removing the engine from `engines`. */
  handleRemoved(engine: QueryEngine): void {
    this.#unsubscribe.get(engine)?.()
    this.#unsubscribe.delete(engine)
    this.#handleChange()
  }

  /** In a minority that must not serve, no database is ready. */
  setRefusing(isRefusing: boolean): void {
    this.#isRefusing = isRefusing
    this.#handleChange()
  }

  /**
   * Updates the next load snapshot. Returns true when peers should have it now: other databases are
   * ready than before, or a lag has become known, unknown or twice as long.
   */
  refresh(): boolean {
    const ready = this.#isRefusing
      ? []
      : [...this.#parts.engines.values()].filter(
          (engine) => engine.isPrivate !== true && engine.isReady(),
        )
    const lagsMs = ready.flatMap((engine) => {
      const lagMs = engine.lagMs?.() ?? null
      return lagMs === null ? [] : [[engine.database, lagMs] as const]
    })
    const names = ready.map(({ database }) => database)
    this.#parts.monitor.setReadyDatabases(names, Object.fromEntries(lagsMs))
    this.#hasLags = lagsMs.length > 0
    const before = this.#ready
    this.#ready = [...names, ...lagsMs.map(([name, lagMs]) => `${name} ${sizeOf(lagMs)}`)].join(
      '\n',
    )
    return this.#ready !== before
  }

  /** Lets the next `refresh` return true if the new member has lags to hear. */
  handleNewMember(): void {
    if (this.#hasLags) this.#ready = null
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribe.values()) unsubscribe()
  }

  #subscribe(engine: QueryEngine): void {
    const unsubscribe = engine.onChange?.(() => {
      this.#handleChange()
    })
    if (unsubscribe !== undefined) this.#unsubscribe.set(engine, unsubscribe)
  }

  #handleChange(): void {
    const { listeners, primaries } = this.#parts
    primaries.handleEngines()
    const { offers } = this
    const text = JSON.stringify(offers)
    if (text !== this.#offers) {
      this.#offers = text
      listeners.tell((listener) => listener.handleOffers?.(offers))
    }
    if (this.refresh()) listeners.tell((listener) => listener.handleReadiness?.())
  }
}

/** Below a second all lags are alike. */
function sizeOf(lagMs: number): number {
  return Math.floor(Math.log2(Math.max(1, lagMs / 1_000)))
}
