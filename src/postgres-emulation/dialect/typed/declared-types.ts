/** Finds those types of a query's columns that DuckDB does not tell apart. */
import type { DeclaredType } from '../../../sql/schema/table.ts'
import { isArray, itemOf, type SqlType } from './types.ts'

export function declaredOf(type: SqlType): DeclaredType | undefined {
  const { name, declared = '', checkedLength, size = checkedLength } = itemOf(type)
  if (name === 'jsonb') return { name, isArray: isArray(type) }
  const isKept = /^(?:text (?:var|bp)char|foreign (?:inet|cidr|macaddr|xml))$/.test(
    `${name} ${declared}`,
  )
  return isKept ? { name: declared, size, isArray: isArray(type) } : undefined
}
