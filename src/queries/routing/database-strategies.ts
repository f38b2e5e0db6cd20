/** The routing strategy of each database. Every database has its own cursors. */
import { LruMap } from '../../base/core/lru-map.ts'
import { type StrategyFactory, StrategySet } from './core/strategies/registry.ts'
import type { RoutingStrategy } from './core/strategies/strategy.ts'
import type { Random } from '../../base/core/random.ts'

export interface DatabaseStrategiesDeps {
  /** Name of the strategy for all other databases. */
  readonly standard: string
  /** Names of strategies, by database. */
  readonly ofDatabase: ReadonlyMap<string, string>
  /** Strategies of the program that runs the node, by name. */
  readonly custom?: Readonly<Record<string, StrategyFactory>>
  readonly random: Random
}

/** Databases with cursors. Bounded, because queries may name databases that do not exist. */
const DATABASES_MAX = 256

interface Choice {
  readonly standard: RoutingStrategy
  readonly byName: StrategySet
}

export class DatabaseStrategies {
  readonly #deps: DatabaseStrategiesDeps
  readonly #ofDatabase: Map<string, string>
  readonly #choices = new LruMap<Choice>(DATABASES_MAX)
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

  /** Name of the strategy for the database. */
  nameOf(database: string): string {
    return this.#ofDatabase.get(database) ?? this.#standard
  }

  /**
   * Sets the strategy for the next queries. Null restores the standard strategy.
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
   * Sets the strategy for the next queries of all databases without their own.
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
