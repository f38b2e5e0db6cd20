/** Finds what the name of a column stands for. */
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { cannotTell, unsupported } from '../schema/draft.ts'
import { isSameName } from '../../../sql/schema/table.ts'
import { isSpellingOf } from '../schema/tables.ts'
import { type Fields, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { fold } from '../../../sql/names.ts'
import { NotPostgres, type Scope, type Source } from './context.ts'
import { withOwnUnits } from './outer-intervals.ts'
import { listSql, nameSql } from './sql-text.ts'
import type { Field } from './types.ts'

const SYSTEM_COLUMN = /^(?:ctid|[xc]min|[xc]max|tableoid)$/

/** Finds a name. Like DuckDB, it ignores the case if it must: data files have any. */
export function named<Item>(
  items: readonly Item[],
  name: string,
  nameOf: (item: Item) => string,
): Item[] {
  const exact = items.filter((item) => nameOf(item) === name)
  return exact.length > 0 ? exact : items.filter((item) => isSameName(nameOf(item), name))
}

/** @throws NotPostgres if the name is ambiguous */
export function findColumn<Column extends Pick<Field, 'name'>>(
  columns: readonly Column[],
  name: string,
): Column | undefined {
  const found = named(columns, name, (column) => column.name)
  if (found.length > 1) throw new NotPostgres(name)
  return found[0]
}

/** @throws NotPostgres */
export function getColumn<Column extends Pick<Field, 'name'>>(
  columns: readonly Column[],
  name: string,
): Column {
  const found = findColumn(columns, name)
  if (found === undefined) throw new NotPostgres(name)
  return found
}

function findSource(path: readonly string[], from: Scope): Source | undefined {
  for (let scope: Scope | null = from; scope !== null; scope = scope.outer) {
    from.context.limits.search(scope.sources.length)
    const found = named(scope.sources, path.at(-1) ?? '', ({ alias }) => alias).find(
      ({ schema }) => path.length === 1 || schema === path.at(-2),
    )
    if (found === undefined) continue
    for (let outer = scope.outer; outer !== null; outer = outer.outer)
      checkDistinct(
        found.alias,
        outer.sources.map(({ alias }) => alias),
      )
    return found
  }
  return undefined
}

/** Refuses a name that DuckDB would take for one of the others. @throws SessionError */
export function checkDistinct(name: string, others: readonly string[]): void {
  const other = others.find((each) => each !== name && isSameName(each, name))
  if (other !== undefined) throw cannotTell(name, other)
}

/** Refuses a column that only DuckDB finds by this name. @throws SessionError */
export function checkSpelling(
  written: string,
  { name, quoted }: Pick<Field, 'name' | 'quoted'>,
): void {
  if (!isSpellingOf(written, name, quoted))
    throw new SessionError('42703', `column "${written}" does not exist`, {
      hint: `Write ${nameSql(name)} if you mean that column.`,
    })
}

/** Returns the columns of `*` or `t.*`; null for any other node. @throws NotPostgres */
export function starOf(node: unknown, scope: Scope): readonly Field[] | null {
  const [kind, { fields }] = unwrap(node)
  if (kind !== 'ColumnRef' || unwrap(listOf(fields).at(-1))[0] !== 'A_Star') return null
  const path = namesOf(fields).slice(0, -1)
  const columns = (path.length === 0 ? scope : findSource(path, scope))?.columns ?? []
  if (columns.length === 0) throw new NotPostgres('*')
  scope.context.limits.spend(columns.length)
  return columns.map((column) => withOwnUnits(column, scope))
}

/** @param fields the fields of a `ColumnRef` @throws NotPostgres, SessionError */
export function columnOf(fields: Fields, from: Scope): Field {
  const path = namesOf(fields['fields'])
  const name = path.at(-1) ?? ''
  const table = path.length > 1 ? findSource(path.slice(0, -1), from) : undefined
  from.context.limits.search(table?.columns.length ?? 0)
  const column = path.length > 1 ? findColumn(table?.columns ?? [], name) : unqualified(name, from)
  if (column !== undefined && from.context.isChange === true) checkSpelling(name, column)
  if (column !== undefined) return withOwnUnits(column, from)
  const whole = name === '*' ? table : findSource(path, from)
  if (whole !== undefined) return wholeRow(whole, from)
  if (SYSTEM_COLUMN.test(name)) throw unsupported(`the system column ${name}`, 'Use a key instead.')
  throw new NotPostgres(name)
}

function unqualified(name: string, from: Scope): Field | undefined {
  let found: Field | undefined
  for (
    let scope: Scope | null = from;
    scope !== null && found?.name !== name;
    scope = scope.outer
  ) {
    from.context.limits.search(scope.columns.length)
    if (found !== undefined && hasExactly(scope.columns, name)) checkDistinct(name, [found.name])
    found ??= findColumn(scope.columns, name)
  }
  if (found === undefined || !from.columns.includes(found)) return found
  return from.isClear?.(name) === true ? { ...found, sql: nameSql(found.name) } : found
}

export function hasExactly(columns: readonly Field[], name: string): boolean {
  return columns.some((column) => column.name === name)
}

function wholeRow(source: Source, from: Scope): Field {
  const { alias, isOptional, witness } = source
  from.context.limits.spend(source.columns.length)
  const columns = source.columns.map((column) => withOwnUnits(column, from))
  if (isOptional === true && witness === undefined) from.context.witnessed.add(alias)
  const isUnique = new Set(columns.map(({ name }) => fold(name))).size === columns.length
  const fields = columns.map(({ name, sql }) => `${nameSql(name)} := ${sql}`)
  const row = isUnique ? `struct_pack(${fields.join(', ')})` : `row(${listSql(columns)})`
  const exists = `${witness} IS NOT NULL`
  const sql = isOptional === true ? `CASE WHEN ${exists} THEN ${row} END` : row
  return { name: alias, sql, type: { name: 'record' }, items: columns }
}
