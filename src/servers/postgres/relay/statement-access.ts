/**
 * Caches what the statements of a client's text do. Sessions ask only if their reads and writes go
 * to different servers, if their user may only read, or after a failure.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import { MeshError } from '../../../base/errors.ts'
import type { StatementKind } from '../../../engines/postgres/statements/statement-kinds.ts'
import { dependsOnStringSetting } from '../../../sql/lexer.ts'

const ENTRIES_MAX = 1024
const CACHED_CHARACTERS_MAX = 8 << 20

/** The statements of a text, in order. Null if they are unknown, and so may do anything. */
export type Kinds = readonly StatementKind[] | null

export class StatementAccess {
  readonly #parse: (sql: string) => Promise<readonly StatementKind[]>
  readonly #known = new LruMap<readonly StatementKind[]>(ENTRIES_MAX, CACHED_CHARACTERS_MAX)

  /** `parse` throws a MeshError for a text that it cannot parse. */
  constructor(parse: (sql: string) => Promise<readonly StatementKind[]>) {
    this.#parse = parse
  }

  /** Returns the statements of the texts if all are cached; otherwise null. */
  known(texts: readonly string[] | null): Kinds {
    const kinds = texts?.map((sql) => this.#known.get(sql))
    return kinds?.every((known) => known !== undefined) === true ? kinds.flat() : null
  }

  async find(texts: readonly string[] | null): Promise<Kinds> {
    if (texts === null) return null
    const all: Array<readonly StatementKind[]> = []
    for (const sql of texts) {
      const kinds = this.#known.get(sql) ?? (await this.#find(sql))
      if (kinds === null) return null
      all.push(kinds)
    }
    return all.flat()
  }

  async #find(sql: string): Promise<Kinds> {
    // The parser does not know the session's setting that decides where such statements end.
    if (dependsOnStringSetting(sql) && /;\s*\S/.test(sql)) return null
    try {
      const kinds = await this.#parse(sql)
      this.#known.set(sql, kinds)
      return kinds
    } catch (error) {
      if (error instanceof MeshError) return null
      throw error
    }
  }

  /** Remembers that a replica has refused the text, so that it goes to the primary from now on. */
  handleRefused(sql: string): void {
    const kinds = this.#known.get(sql)?.map((kind): StatementKind => {
      return kind.effect === 'read' || kind.server === 'own' ? { ...kind, server: 'primary' } : kind
    })
    if (kinds !== undefined) this.#known.set(sql, kinds)
  }
}
