const PREPARED_MAX = 32
/** A text that a prepared statement can hold, because it is a single query. */
const ONE_QUERY = /^SELECT\s[^;]*$/

/**
 * Names the node's own prepared statements on one connection. The node repeats a few queries, some
 * for each read, and planning is most of their cost.
 */
export class StatementNames {
  readonly #names = new Map<string, string>()

  /** Adds a name to the query if it can be prepared. */
  named<Query extends { readonly text: string }>(query: Query): Query {
    const names = this.#names
    if (!names.has(query.text) && names.size < PREPARED_MAX && ONE_QUERY.test(query.text))
      names.set(query.text, `reedbase_watch_${names.size}`)
    const name = names.get(query.text)
    return name === undefined ? query : { ...query, name }
  }
}
