/**
 * A view of the PostgreSQL port keeps the types that DuckDB forgets in an alias within its own
 * text, such as `"typed columns 1:varchar(80):C 3:jsonb[]"`. That of view-quotients.ts may follow.
 */

export interface TypeNote {
  readonly declared?:
    | { readonly name: string; readonly size?: number | undefined; readonly isArray: boolean }
    | undefined
  readonly hasAsciiCase?: true | undefined
}

const ALIAS = /\) AS "typed columns ([\w :()[\]]+)"(?=(?:\) AS "numeric columns [\d ]+")?;?\s*$)/
const NOTE = /(\d+):([a-z]+)?(?:\((\d+)\))?(\[\])?(:C)?/g

export function withNotes(query: string, notes: readonly TypeNote[]): string {
  const written = notes.flatMap(({ declared, hasAsciiCase }, at) => {
    const { name = '', size, isArray } = declared ?? {}
    const type = `${name}${size === undefined ? '' : `(${size})`}${isArray === true ? '[]' : ''}`
    return (declared ?? hasAsciiCase) ? `${at + 1}:${type}${hasAsciiCase ? ':C' : ''}` : []
  })
  if (written.length === 0) return query
  return `SELECT * FROM (${query}) AS "typed columns ${written.join(' ')}"`
}

/** Returns a view's CREATE statement as it would be without notes. */
export function withoutNotes(definition: string): string {
  if (!ALIAS.test(definition)) return definition
  return definition.replace(ALIAS, '').replace('SELECT * FROM (', '')
}

/** Returns a text without spaces that changes with the notes in a view's CREATE statement. */
export function notesDigest(definition = ''): string {
  return ALIAS.exec(definition)?.[1]?.replaceAll(' ', ',') ?? 'none'
}

/**
 * Returns the notes of a view by position, without those that a changed table has outdated.
 * @param types DuckDB's types of the view's columns
 */
export function notesOfView(
  definition: string | undefined,
  types: readonly string[],
): Array<TypeNote | undefined> {
  const notes: TypeNote[] = []
  for (const [, position, name, length, list = '', collation] of notesDigest(definition).matchAll(
    NOTE,
  )) {
    const [at, size] = [Number(position) - 1, length === undefined ? undefined : Number(length)]
    const fits = name !== undefined && types[at] === (name === 'jsonb' ? 'JSON' : 'VARCHAR') + list
    notes[at] = {
      declared: fits ? { name, size, isArray: list !== '' } : undefined,
      hasAsciiCase: collation === undefined ? undefined : true,
    }
  }
  return notes
}
