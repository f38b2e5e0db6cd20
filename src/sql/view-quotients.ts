/**
 * A view of the PostgreSQL port lists the positions of its quotients in an alias within its own
 * text. Nothing can change that list without replacing the view.
 */
export function withQuotientsNamed(query: string, positions: readonly number[]): string {
  if (positions.length === 0) return query
  return `SELECT * FROM (${query}) AS "numeric columns ${positions.join(' ')}"`
}

/** @param definition the view's CREATE statement, as DuckDB prints it */
export function quotientsOfView(definition = ''): number[] {
  const [, positions] = /\) AS "numeric columns ([\d ]+)";?\s*$/.exec(definition) ?? []
  return positions?.split(' ').map(Number) ?? []
}

/** Returns a short text that changes with the positions of a view's quotients. */
export function viewDigest(definition?: string): string {
  return quotientsOfView(definition).join() || 'none'
}
