/**
 * Classifies statements on a node that has no copy of the database. Recognising a read matters,
 * because only reads may be retried on a different peer. It uses the parser of the copies' engine,
 * without a catalogue. If it is unsure, the result is `unknown`, and the peer decides.
 *
 * For custom engines it uses DuckDB's parser, which accepts the wider dialect. So a custom engine
 * must not write in a statement that DuckDB's parser classifies as a read.
 *
 * DuckDB's parser runs in a child process. Asking it for each query would take longer than
 * forwarding the query, so results are cached.
 */
import { type Cache, createCache } from '../../base/core/cache.ts'
import type { Access } from '../../engines/engine.ts'

interface Classifier {
  classify(sql: string): Promise<Access>
  close(): Promise<void>
}

type Dialect = 'duckdb' | 'postgres'

export interface UnservedClassifierDeps {
  /** Returns the kinds of engine, such as `postgres`, with which peers serve the database. */
  readonly kindsOf: (database: string) => Iterable<string>
  /** Creates the parser for each SQL dialect. It is called lazily, because most nodes need none. */
  readonly create: Readonly<Record<Dialect, () => Promise<Classifier>>>
}

const STATEMENTS_MAX = 1_024
/**
 * Maximum length of a statement whose classification is cached. Longer ones are parsed each time.
 */
const CACHED_CHARACTERS_MAX = 8_192

export class UnservedClassifier {
  readonly #deps: UnservedClassifierDeps
  readonly #known: Readonly<Record<Dialect, Cache<Access>>> = {
    duckdb: createCache(STATEMENTS_MAX),
    postgres: createCache(STATEMENTS_MAX),
  }
  readonly #classifiers = new Map<Dialect, Promise<Classifier>>()

  constructor(deps: UnservedClassifierDeps) {
    this.#deps = deps
  }

  /**
   * Returns `read` only if the parsers of all engines that serve the database classify it as a
   * read.
   */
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
      // The statement does not parse, or the parser is unavailable. The peer's engine may be newer,
      // so let the peer classify the statement.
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
