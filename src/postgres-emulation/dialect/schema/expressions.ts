/** Translates the expressions of a table: defaults, checks, keys and conversions. */
import { asQuotient } from '../typed/declared-types.ts'
import type { Fields } from '../syntax/syntax-tree.ts'
import { nameParts, type StatementText } from '../syntax/statement-text.ts'
import { assign, convert, settle } from '../typed/casts.ts'
import { fitted } from '../typed/lengths.ts'
import { type Environment, innerScope, NotPostgres, type Scope, valueOf } from '../typed/context.ts'
import { nameSql } from '../typed/sql-text.ts'
import { beginTranslation, refusalOf } from '../typed/translate.ts'
import { typeOfName } from '../typed/type-names.ts'
import { BOOL, castAs, type SqlType, TEXT, typeOfColumn, type Value } from '../typed/types.ts'
import type { Draft } from './draft.ts'
import { type Column, isSameTable, type Table } from '../../../sql/schema/table.ts'
import { nameOf } from './tables.ts'

export type SessionValues = Omit<Environment, 'relation' | 'type'>

export interface Definition {
  readonly draft: Draft
  readonly text: StatementText
  readonly table: Table
  readonly session: SessionValues
}

/** The types of the columns that the statement defines, which DuckDB has not listed yet. */
const defined = new WeakMap<Column, SqlType>()

export function typeOf(column: Column): SqlType {
  const type = typeOfColumn(column.type, column.declared)
  return defined.get(column) ?? (column.isQuotient === true ? asQuotient(type) : type)
}

/** Returns null if PostgreSQL would refuse the definition, which is then DuckDB's own. */
function attempt<T>({ draft, table, session }: Definition, work: (scope: Scope) => T): T | null {
  const isEnum = (name: string): boolean =>
    draft.objects.types.some((each) =>
      isSameTable(nameOf(each, 'type_name'), draft.dottedName(nameParts(name))),
    )
  const environment: Environment = {
    ...session,
    isChange: true,
    isOfTable: true,
    relation: (name) => {
      throw new NotPostgres(name)
    },
    type: (name) => ({ name: isEnum(name) ? 'enum' : 'native' }),
  }
  const [outer, { differences, warnings }] = beginTranslation(
    environment,
    { values: [], typeIds: [] },
    true,
  )
  const columns = table.columns.map((each) => ({
    name: each.name,
    sql: nameSql(each.name),
    type: { ...typeOf(each), hasAsciiCase: each.hasAsciiCase },
    quoted: table.quoted,
  }))
  try {
    const result = work(innerScope(outer, [{ alias: table.name, columns }]))
    if (differences[0] !== undefined) throw refusalOf(differences[0])
    draft.warnings.push(...warnings.keys())
    return result
  } catch (error) {
    if (error instanceof NotPostgres) return null
    throw error
  }
}

/** Notes the type of a column whose `type` has just been set from this `TypeName`. */
export function noteType(definition: Definition, column: Column, typeName: Fields): void {
  const listed = typeOfColumn(column.type, column.declared)
  const isNested = /\].*\]/s.test(column.type)
  const type =
    listed.name !== 'native' || isNested
      ? listed
      : attempt(definition, ({ context }) => typeOfName(typeName, context))
  defined.set(column, type ?? listed)
}

/** Returns a condition or a key in parentheses. `written` stands for it in DuckDB's own SQL. */
export function expressionSql(
  definition: Definition,
  node: unknown,
  written: string,
  isCondition = true,
): string {
  const sql = attempt(definition, (scope) => {
    const value = valueOf(node, scope)
    return (isCondition ? convert(value, BOOL, scope.context) : settle(value, scope.context)).sql
  })
  return sql?.startsWith('(') === true && sql.endsWith(')') ? sql : `(${sql ?? written})`
}

/** Reads an expression with the types that the columns have now; null for DuckDB's own SQL. */
export function readExpression(definition: Definition, node: unknown): Value | null {
  return attempt(definition, (scope) => valueOf(node, scope))
}

/**
 * Converts a value for a column. It leaves out a cast that DuckDB adds by itself, because
 * frameworks compare a default with the one that they have declared.
 */
export function assignedSql(
  definition: Definition,
  value: Value | null,
  column: Column,
): string | null {
  if (value === null) return null
  const assigned = attempt(definition, ({ context }) => assign(value, typeOf(column), context))
  if (assigned === null) return null
  const { sql, constant } = value
  const isPlainNumber =
    /^(?:int|numeric|float8)/.test(assigned.type.name) &&
    /^-?\d{1,15}(?:\.\d{1,12})?$/.test(constant?.text ?? '')
  const isPlain =
    constant === null || isPlainNumber || assigned.sql === castAs(sql, assigned.type).sql
  return isPlain ? sql : assigned.sql
}

/** Cuts or adds the spaces that make a text fit a column of the type `varchar(n)` or `char(n)`. */
export function fittedSql(sql: string, { declared }: Column): string {
  if (declared?.size === undefined || declared.isArray || !declared.name.endsWith('char'))
    return sql
  return fitted(castAs(sql, TEXT), declared.name, declared.size).sql
}
