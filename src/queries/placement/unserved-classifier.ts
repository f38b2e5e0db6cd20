/**
 * Recognizes reads on a node without a copy of the database, because a read may be retried on
 * another peer. It uses the parser of the engine that the copies have, without a catalogue. If it
 * is not sure, the access stays unknown, and the peer decides.
 *
 * For custom engines it uses DuckDB's parser, which has the wider dialect. A statement that it
 * classifies as a read must not write in a custom engine.
 *
 * DuckDB's parser is in an engine process. Asking it for each query would take longer than to
 * forward the query, so answers are cached.
 */
import { LruMap } from '../../base/core/lru-map.ts'
import type { Access } from '../../engines/engine.ts'

interface Classifier {
  classify(sql: string): Promise<Access>
  close(): Promise<void>
}

type Dialect = 'duckdb' | 'postgres'

export interface UnservedClassifierDeps {
  /** Kinds of engines that serve the database, by the records of the members. */
  readonly kindsOf: (database: string) => Iterable<string>
  /** Called by the first query that needs the parser. Most nodes need none. */
  readonly create: Readonly<Record<Dialect, () => Promise<Classifier>>>
}

const STATEMENTS_MAX = 1_024
/** Maximum length of a remembered statement. Longer ones are classified each time. */
const CACHED_CHARACTERS_MAX = 8_192

export class UnservedClassifier {
  readonly #deps: UnservedClassifierDeps
  readonly #known: Readonly<Record<Dialect, LruMap<Access>>> = {
    duckdb: new LruMap(STATEMENTS_MAX),
    postgres: new LruMap(STATEMENTS_MAX),
  }
  readonly #classifiers = new Map<Dialect, Promise<Classifier>>()

  constructor(deps: UnservedClassifierDeps) {
    this.#deps = deps
  }

  /** If the copies have several kinds of engines, all parsers must agree on a read. */
  readonly classify = async (database: string, sql: string): Promise<'read' | 'unknown'> => {
    const dialects = new Set(
      Array.from(this.#deps.kindsOf(database), (kind): Dialect =>
        kind === 'postgres' ? 'postgres' : 'duckdb',
      ),
    )
    if (dialects.size === 0) return 'unknown'
    try {
      for (const dialect of dialects)
        if ((await this.#accessIn(dialect, sql)) !== 'read') return 'unknown'
      return 'read'
    } catch {
      // The statement does not parse, or the parser is missing. The engine may be newer, so let it
      // judge the statement.
      return 'unknown'
    }
  }

  async close(): Promise<void> {
    for (const creating of this.#classifiers.values()) {
      const classifier = await creating.catch(() => null)
      await classifier?.close()
    }
  }

  async #accessIn(dialect: Dialect, sql: string): Promise<Access> {
    const known = this.#known[dialect].get(sql)
    if (known !== undefined) return known
    const access = await (await this.#classifier(dialect)).classify(sql)
    if (sql.length <= CACHED_CHARACTERS_MAX) this.#known[dialect].set(sql, access)
    return access
  }

  #classifier(dialect: Dialect): Promise<Classifier> {
    const known = this.#classifiers.get(dialect)
    if (known !== undefined) return known
    const creating = this.#deps.create[dialect]().catch((error: unknown) => {
      this.#classifiers.delete(dialect)
      throw error
    })
    this.#classifiers.set(dialect, creating)
    return creating
  }
}
