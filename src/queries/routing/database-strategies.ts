/**
 * Holds the routing strategy of each database. Each database gets its own instance, so that state
 * such as a round-robin position is not shared.
 */
import { createCache } from '../../base/core/cache.ts'
import { type StrategyFactory, StrategySet } from './core/strategies/registry.ts'
import type { RoutingStrategy } from './core/strategies/strategy.ts'
import type { Random } from '../../base/core/random.ts'

export interface DatabaseStrategiesDeps {
  /** Name of the default strategy, for databases that have none of their own. */
  readonly standard: string
  /** The strategy names of the databases that have their own, by database name. */
  readonly ofDatabase: ReadonlyMap<string, string>
  /** Custom strategies supplied by the program that embeds the node, by name. */
  readonly custom?: Readonly<Record<string, StrategyFactory>>
  readonly random: Random
}

/**
 * Maximum number of databases whose strategy state is kept. Without a limit, queries that name
 * non-existent databases could fill the memory.
 */
const DATABASES_MAX = 256

interface Choice {
  readonly standard: RoutingStrategy
  readonly byName: StrategySet
}

export class DatabaseStrategies {
  readonly #deps: DatabaseStrategiesDeps
  readonly #ofDatabase: Map<string, string>
  readonly #choices = createCache<Choice>(DATABASES_MAX)
  #standard: string

  /** @throws MeshError ERR_OPTION_INVALID for a strategy that does not exist */
  constructor(deps: DatabaseStrategiesDeps) {
    this.#deps = deps
    this.#standard = deps.standard
    this.#ofDatabase = new Map(deps.ofDatabase)
    const names = this.#make('')
    for (const name of deps.ofDatabase.values()) names.byName.get(name)
  }

  of(database: string): Choice {
    const known = this.#choices.get(database)
    if (known !== undefined) return known
    const choice = this.#make(database)
    this.#choices.set(database, choice)
    return choice
  }

  /** Returns the name of the routing strategy that the database uses. */
  nameOf(database: string): string {
    return this.#ofDatabase.get(database) ?? this.#standard
  }

  /**
   * Sets a database's routing strategy for future queries. Null restores the default strategy.
   * @throws MeshError ERR_OPTION_INVALID for a strategy that does not exist; nothing changes then
   */
  set(database: string, name: string | null): void {
    if (name === null) this.#ofDatabase.delete(database)
    else {
      this.#make('').byName.get(name)
      this.#ofDatabase.set(database, name)
    }
    this.#choices.delete(database)
  }

  /**
   * Sets the default routing strategy, used by all databases that have none of their own.
   * @throws MeshError ERR_OPTION_INVALID for an unknown strategy; nothing changes then
   */
  setStandard(name: string): void {
    this.#make('').byName.get(name)
    this.#standard = name
    this.#choices.clear()
  }

  #make(database: string): Choice {
    const { custom = {}, random } = this.#deps
    const byName = new StrategySet({ custom, random })
    return { standard: byName.get(this.nameOf(database)), byName }
  }
}
