/**
 * A view of the PostgreSQL port lists what DuckDB does not keep of its columns in aliases within
 * its own text. Nothing can change those lists without replacing the view.
 */
import type { ColumnNotes } from './schema/table.ts'

export type TypeNotes = Pick<ColumnNotes, 'declared' | 'isQuotient' | 'hasAsciiCase'>

/** The items of the first list look like `2:varchar(20)[]:C`, and those of the second like `3`. */
const LISTS = /(?:\) AS "typed columns ([^"]+)")?(?:\) AS "numeric columns ([\d ]+)")?;?$/
const ITEM = /\b(\d{1,5}):([a-z]*)(?:\((\d+)\))?(\[\])?(:C)?/g

export function withViewNotes(query: string, columns: readonly TypeNotes[]): string {
  const types = columns.flatMap(({ declared, hasAsciiCase }, at) => {
    const { name = '', size, isArray } = declared ?? {}
    const type = `${name}${size === undefined ? '' : `(${size})`}${isArray ? '[]' : ''}`
    return declared || hasAsciiCase ? `${at + 1}:${type}${hasAsciiCase ? ':C' : ''}` : []
  })
  const quotients = columns.flatMap(({ isQuotient }, at) => (isQuotient ? String(at + 1) : []))
  const named = (sql: string, kind: string, items: readonly string[]): string =>
    items.length === 0 ? sql : `SELECT * FROM (${sql}) AS "${kind} columns ${items.join(' ')}"`
  return named(named(query, 'typed', types), 'numeric', quotients)
}

function listsOf(definition: string): readonly [types: string, quotients: string[]] {
  const [, types = '', quotients] = LISTS.exec(definition.trimEnd()) ?? []
  return [types, quotients?.split(' ') ?? []]
}

/**
 * Returns the notes by the positions of their columns, from 1.
 * @param definition the view's CREATE statement, as DuckDB prints it
 */
export function notesOfView(definition = ''): ReadonlyMap<number, TypeNotes> {
  const [types, quotients] = listsOf(definition)
  const notes = new Map<number, TypeNotes>(
    quotients.map((at) => [Number(at), { isQuotient: true }]),
  )
  for (const [, at, name, size, brackets, collation] of types.matchAll(ITEM))
    notes.set(Number(at), {
      declared: name
        ? { name, size: size ? Number(size) : undefined, isArray: !!brackets }
        : undefined,
      hasAsciiCase: collation ? true : undefined,
    })
  return notes
}

/** Returns a short text that changes with the notes of a view. */
export function viewDigest(definition = ''): string {
  const [types, quotients] = listsOf(definition)
  return [...quotients, ...(types.match(/\w+/g) ?? [])].join() || 'none'
}
