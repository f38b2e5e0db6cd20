/**
 * The node reads SQL as UTF-8, so a name in another encoding arrives with replacement characters.
 * Such a name stands for all names of the catalog that are equal up to their first character
 * outside ASCII.
 */
export const NOT_UTF8 = '\ufffd'

/** Returns the name that all those share. It keeps a final `(` or `!` of a key of `CodeMap`. */
export function foreignAlias(name: string): string {
  return name.replace(/[^\0-\x7f].*?(?=[(!]?$)/s, NOT_UTF8).toLowerCase()
}

/** Returns the name under which the catalog's facts about a client's name are kept. */
export function knownAs(name: string): string {
  return name.includes(NOT_UTF8) ? foreignAlias(name) : name
}
