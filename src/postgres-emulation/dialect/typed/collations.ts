/** Texts compare by their bytes, as in a PostgreSQL database with the collation C.UTF-8. */
export const COLLATION_HINT = 'Leave COLLATE out, or sort by lower(…).'

/** Whether PostgreSQL sorts by a language under this name. DuckDB's own are in lower case. */
export function isOfLanguage(collation: string): boolean {
  return /^[a-z]{2,3}_[A-Z]|-x-icu$/.test(collation)
}
