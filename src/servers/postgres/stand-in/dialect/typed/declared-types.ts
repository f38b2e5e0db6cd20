/** Finds those types of a query's columns that DuckDB does not tell apart. */
import type { TypeNote } from '../../../../../sql/view-notes.ts'
import type { DeclaredType } from '../schema/tables.ts'
import { isArray, itemOf, type SqlType } from './types.ts'

export function declaredOf(type: SqlType): DeclaredType | undefined {
  const { name, declared = '', checkedLength, size = checkedLength } = itemOf(type)
  if (name === 'jsonb') return { name, isArray: isArray(type) }
  const isKept = /^(?:text (?:var|bp)char|foreign (?:inet|cidr|macaddr|xml))$/.test(
    `${name} ${declared}`,
  )
  return isKept ? { name: declared, size, isArray: isArray(type) } : undefined
}

/** Returns what a view or a new table records of a type. A plain `varchar` behaves as `text`. */
export function noteOf(type: SqlType): TypeNote {
  const declared = declaredOf(type)
  const isPlain = declared?.name === 'varchar' && declared.size === undefined
  return {
    declared: isPlain ? undefined : declared,
    hasAsciiCase: type.hasAsciiCase === true || undefined,
  }
}
