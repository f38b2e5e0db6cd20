/**
 * Folds names and keywords. Both DuckDB and PostgreSQL fold only ASCII letters, whereas JavaScript
 * turns `maße` into `MASSE` and `ın` into `IN`.
 */

const BEYOND_ASCII = /[\u0080-\uffff]/

export function fold(name: string): string {
  return BEYOND_ASCII.test(name)
    ? name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
    : name.toLowerCase()
}

/** Returns a word as keywords are compared. `fold` still gives its name. */
export function asKeyword(word: string): string {
  return BEYOND_ASCII.test(word)
    ? word.replace(/[a-z]+/g, (letters) => letters.toUpperCase())
    : word.toUpperCase()
}
