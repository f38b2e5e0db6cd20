/**
 * Keys that differ only in case, which DuckDB names `Id` and `id_1`. It accepts no types for such
 * files, and its own cut the digits of times. So they are read from copies with the columns' names.
 */

/**
 * Returns a function from the token of a key to that of its column; null if no keys are twins. The
 * function must see the keys in the order of the files, as DuckDB did.
 */
export function twinRenamer(columns: readonly string[]): ((token: string) => string) | null {
  const free = new Set(columns)
  const folded = new Set(columns.map((name) => name.toLowerCase()))
  const hasTwins = columns
    .flatMap(stems)
    .some((key) => !free.has(key) && folded.has(key.toLowerCase()))
  if (!hasTwins) return null
  const tokens = new Map<string, string>()
  return (token) => {
    const key = JSON.parse(token) as string
    const known = tokens.get(key)
    if (known !== undefined) return known
    const column = free.has(key)
      ? key
      : ([...free].find((name) => stems(name).includes(key)) ?? key)
    const renamed = JSON.stringify(column)
    free.delete(column)
    tokens.set(key, renamed)
    return renamed
  }
}

/** Returns `id_1` and `id` for `id_1_2`. */
function stems(name: string): string[] {
  const parts = name.split('_')
  const first =
    Math.max(
      0,
      parts.findLastIndex((part) => !/^\d+$/.test(part)),
    ) + 1
  return parts.slice(first).map((_, at) => parts.slice(0, first + at).join('_'))
}
