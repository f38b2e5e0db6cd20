/** Finds those types of a query's columns that DuckDB does not tell apart. */
import type { DeclaredType } from '../../../sql/schema/table.ts'
import type { TypeNotes } from '../../../sql/view-notes.ts'
import { isApproximate, isArray, itemOf, type SqlType } from './types.ts'

export function declaredOf(type: SqlType): DeclaredType | undefined {
  const { name, declared = '', checkedLength, size = checkedLength } = itemOf(type)
  if (name === 'jsonb') return { name, isArray: isArray(type) }
  const isKept = /^(?:text (?:var|bp)char|foreign (?:inet|cidr|macaddr|xml))$/.test(
    `${name} ${declared}`,
  )
  return isKept ? { name: declared, size, isArray: isArray(type) } : undefined
}

/** Returns what a view or a new table must remember of a column. */
export function notesOf(type: SqlType): TypeNotes {
  return {
    declared: declaredOf(type),
    isQuotient: isApproximate(type) || undefined,
    hasAsciiCase: type.hasAsciiCase === true || undefined,
  }
}

/** Returns the type of a DOUBLE column that holds quotients, which round as a `numeric`. */
export function asQuotient(type: SqlType): SqlType {
  return { ...type, name: type.name.replace('float8', 'numeric') }
}
