/**
 * Tells empty texts from nulls. PostgreSQL and DuckDB write `""` for the first and nothing for the
 * second, but other programs write `""` for both. So a column has empty texts only if its file has
 * both spellings in it.
 */

/** The columns of one file that have each spelling. */
export interface EmptyCells {
  /** `""`, or nothing in COPY's text format. */
  readonly texts: readonly number[]
  /** Nothing, or `\N` in COPY's text format. Null if unknown, which needs `texts` to be empty. */
  readonly nulls: readonly number[] | null
}

export function columnsWithEmptyTexts({ texts, nulls }: EmptyCells): ReadonlySet<number> {
  const withNulls = new Set(nulls)
  return new Set(texts.filter((column) => withNulls.has(column)))
}

/** Returns null if the added lines may change how a column is read. */
export function addEmptyCells(old: EmptyCells, added: EmptyCells): EmptyCells | null {
  if (old.nulls === null) return added.texts.length === 0 ? old : null
  const all = {
    texts: [...new Set([...old.texts, ...added.texts])],
    nulls: [...new Set([...old.nulls, ...(added.nulls ?? [])])],
  }
  return columnsWithEmptyTexts(all).size === columnsWithEmptyTexts(old).size ? all : null
}
