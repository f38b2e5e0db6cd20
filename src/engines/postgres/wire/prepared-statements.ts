/**
 * The statements that one connection has prepared, by their text. A statement gets a name when it
 * comes for the second time, so that those that come once take no memory at the server.
 */
import type { ResultDescription } from './message-reader.ts'

/** For each connection. A plan takes some ten kilobytes at the server. */
const STATEMENTS_MAX = 256
/** Longer ones are parsed each time. */
const CHARACTERS_MAX = 16 << 10

export interface PreparedStatement {
  /** Empty while the server does not keep it. */
  name: string
  description: ResultDescription | null
  /** Asked for since the last search for one to forget. */
  wasUsed: boolean
}

export class PreparedStatements {
  readonly #known = new Map<string, PreparedStatement>()
  readonly #forgotten: string[] = []
  #named = 0

  /** Null for a statement that is not kept. */
  get(sql: string, types: readonly number[]): PreparedStatement | null {
    if (sql.length > CHARACTERS_MAX) return null
    const key = types.some((type) => type !== 0) ? `${types.join()} ${sql}` : sql
    const known = this.#known.get(key)
    if (known !== undefined) {
      known.wasUsed = true
      return known
    }
    if (this.#known.size >= STATEMENTS_MAX) this.#makeRoom()
    const added = { name: '', description: null, wasUsed: false }
    this.#known.set(key, added)
    return added
  }

  get isEmpty(): boolean {
    return this.#known.size === 0 && this.#forgotten.length === 0
  }

  nextName(): string {
    return `m${this.#named++}`
  }

  /** Names that the server still keeps and nobody will ask for. */
  takeForgotten(): readonly string[] {
    return this.#forgotten.length === 0 ? this.#forgotten : this.#forgotten.splice(0)
  }

  /** For one that failed: the server may or may not keep it. */
  forget(statement: PreparedStatement): void {
    this.#forgotten.push(statement.name)
    statement.name = ''
    statement.description = null
  }

  /** The server does not keep them any more. */
  clear(): void {
    this.#known.clear()
    this.#forgotten.length = 0
  }

  /** Second chance: the oldest one that was not used since the last search goes. */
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
