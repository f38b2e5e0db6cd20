/**
 * Caches one connection's prepared statements by their text. A statement gets a name on its second
 * use, so that one-off statements take no memory at the server.
 */
import type { ResultDescription } from '../../../postgres-protocol/wire/message-reader.ts'
import { hasMomentString } from '../../../sql/postgres-shape.ts'

/** Limit per connection. A plan takes some ten kilobytes at the server. */
const STATEMENTS_MAX = 256
/** Longer statements are parsed each time. */
const CHARACTERS_MAX = 16 << 10
/**
 * The OIDs of bool, bytea, name, int8, int2, int4, text, varchar, uuid and jsonb, and of their
 * arrays. If a column leaves such a type, an old parameter nearly always fails or means the same.
 * An old `timestamp`, in contrast, silently drops the time zone of its value.
 */
const STEADY_TYPES: ReadonlySet<number> = new Set([
  ...[16, 17, 19, 20, 21, 23, 25, 1043, 2950, 3802],
  ...[1000, 1001, 1003, 1016, 1005, 1007, 1009, 1015, 2951, 3807],
])
/** The server infers such types again after this time, and all others for each read. */
const STEADY_TYPES_MS = 1_000

export interface PreparedStatement {
  /** Empty until the statement is prepared under a name at the server. */
  name: string
  description: ResultDescription | null
  /** The server's last message about its parameters. */
  parameters: string
  /** Until when the types in that message need no new check. */
  trustedUntilMs: number
  /** The statement was used since the last eviction scan. */
  wasUsed: boolean
}

/** Returns how long the types of a ParameterDescription hold. `given` has 0 for an inferred one. */
export function trustMsOf(description: Buffer, given: readonly number[]): number {
  const isSteady = (type: number, index: number): boolean =>
    type !== 0 || STEADY_TYPES.has(description.readUInt32BE(2 + 4 * index))
  return description.readUInt16BE(0) === given.length && given.every(isSteady) ? STEADY_TYPES_MS : 0
}

export class PreparedStatements {
  readonly #known = new Map<string, PreparedStatement>()
  readonly #forgotten: string[] = []
  #named = 0

  /** Returns the statement's entry; null if it is too long, or would keep the time of `'now'`. */
  get(sql: string, types: readonly number[]): PreparedStatement | null {
    if (sql.length > CHARACTERS_MAX) return null
    const key = types.some((type) => type !== 0) ? `${types.join()} ${sql}` : sql
    const known = this.#known.get(key)
    if (known !== undefined) {
      known.wasUsed = true
      return known
    }
    if (hasMomentString(sql)) return null
    if (this.#known.size >= STATEMENTS_MAX) this.#makeRoom()
    const added = { name: '', description: null, parameters: '', trustedUntilMs: 0, wasUsed: false }
    this.#known.set(key, added)
    return added
  }

  get isEmpty(): boolean {
    return this.#known.size === 0 && this.#forgotten.length === 0
  }

  nextName(): string {
    return `m${this.#named++}`
  }

  /** Returns the names of evicted statements, which must be closed at the server. */
  takeForgotten(): readonly string[] {
    return this.#forgotten.length === 0 ? this.#forgotten : this.#forgotten.splice(0)
  }

  /** Forgets a statement that is outdated, or that the server may have lost. */
  forget(statement: PreparedStatement): void {
    this.#forgotten.push(statement.name)
    statement.name = ''
    statement.description = null
  }

  /** Forgets all statements, after the server has discarded them. */
  clear(): void {
    this.#known.clear()
    this.#forgotten.length = 0
  }

  /** Evicts the oldest statement that was not used since the last scan (second chance). */
  #makeRoom(): void {
    for (const [key, statement] of this.#known) {
      this.#known.delete(key)
      if (!statement.wasUsed) {
        if (statement.name !== '') this.#forgotten.push(statement.name)
        return
      }
      statement.wasUsed = false
      this.#known.set(key, statement)
    }
  }
}
