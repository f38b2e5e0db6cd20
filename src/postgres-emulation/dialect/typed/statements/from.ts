/** FROM: tables, subqueries, functions and joins. */
import { unsupported } from '../../schema/draft.ts'
import { columnName } from '../../syntax/column-names.ts'
import { type Fields, lastName, listOf, namesOf, unwrap } from '../../syntax/syntax-tree.ts'
import { DIALECT_HINT } from '../../two-meanings.ts'
import type { Applied } from '../apply.ts'
import { callOf } from '../calls.ts'
import { unify } from '../casts.ts'
import { checkDistinct, findColumn, getColumn } from '../columns.ts'
import { operate } from '../comparisons.ts'
import {
  type Context,
  expectOnly,
  innerScope,
  NotPostgres,
  type Relation,
  type Scope,
  type Source,
  unsupportedSyntax,
  valueOf,
} from '../context.ts'
import { conditionOf } from '../expressions.ts'
import { holdsIntervals } from '../outer-intervals.ts'
import { listSql, nameSql } from '../sql-text.ts'
import { settled, sqlOf } from '../subqueries.ts'
import { schemaName } from '../type-names.ts'
import { BOOL, castAs, type Field, INT8, spellingOf, TEXT, type Value } from '../types.ts'
import { fold } from '../../../../sql/names.ts'

const PASSED_IN_STEP = 8

export interface From extends Pick<Scope, 'sources' | 'columns'> {
  readonly sql: string
}

/** Returns the scope of the same query with further items of FROM. */
export function withFrom(scope: Scope, { sources, columns }: Omit<From, 'sql'>): Scope {
  scope.context.limits.search(scope.columns.length + columns.length)
  return {
    ...scope,
    sources: [...scope.sources, ...sources],
    columns: [...scope.columns, ...columns],
  }
}

/** Translates a list of items. Returns its SQL, and the scope that has them all. */
export function fromOf(items: unknown, start: Scope): readonly [string, Scope] {
  let scope = start
  const list = listOf(items).map((node) => {
    const item = itemOf(node, scope)
    scope = withFrom(scope, item)
    return item
  })
  return [listSql(list), scope]
}

/** @param scope has the items before this one, which only LATERAL can see */
export function itemOf(node: unknown, scope: Scope): From {
  const item = plainItemOf(node, scope)
  const [kind, fields] = unwrap(node)
  // A join without an alias only passes on the columns of its sides.
  scope.context.limits.spend(item.columns.length / (item.sources.length > 1 ? PASSED_IN_STEP : 1))
  if (!needsUnits(item, scope)) return item
  // A lock must see its table, and a view must not come to depend on all columns.
  if (kind === 'RangeVar' && (scope.context.isStored || scope.select?.['lockingClause']))
    return withRowNumbers(item, fields, scope)
  const texts = castAs(`row(${listSql(item.columns.filter(holdsIntervals))})`, TEXT)
  return withColumn(item, 'units', texts)
}

function needsUnits({ sources: [source, other], columns }: From, { context }: Scope): boolean {
  if (source === undefined || other !== undefined) return false
  return context.correlated.has(source.alias) && columns.some(holdsIntervals)
}

/** Tells the intervals of a stored table apart by the numbers of its rows, if that is needed. */
export function withRowNumbers(table: From, fields: Fields, scope: Scope): From {
  const [source, { context }] = [table.sources[0] as Source, scope]
  if (!needsUnits(table, scope) || source.schema === undefined) return table
  const name = relationName(fields, context)
  if (!context.relation(name).isTable || findColumn(table.columns, 'rowid')) return table
  const units = `${'alias' in fields ? nameSql(source.alias) : name}.rowid`
  return { ...table, sources: [{ ...source, units }] }
}

/** Adds a column that clients cannot see to an item with one source. */
function withColumn(item: From, role: 'witness' | 'units', value: Value): From {
  const source = item.sources[0] as Source
  const given = [...item.columns, { ...value, name: `${role}_` }]
  const query = `(SELECT ${listSql(given)} FROM ${item.sql})`
  const { sql, columns: all } = aliased(query, given, {}, source.alias)
  const columns = all.slice(0, -1)
  return { sql, columns, sources: [{ ...source, columns, [role]: all.at(-1)?.sql }] }
}

function plainItemOf(node: unknown, scope: Scope): From {
  const [kind, fields] = unwrap(node)
  if (kind === 'RangeVar') return tableOf(fields, scope)
  if (kind === 'JoinExpr') return joinOf(fields, scope)
  if (kind === 'RangeFunction') return functionsOf(fields, innerScope(scope))
  if (kind === 'RangeTableSample') return sampleOf(fields, scope)
  if (kind !== 'RangeSubselect') throw unsupportedSyntax(kind)
  expectOnly(fields, 'lateral subquery alias')
  const isLateral = fields['lateral'] === true
  const outer = isLateral ? scope : { ...scope, sources: [], columns: [] }
  const query = settled(scope.context.query(fields['subquery'], outer), scope)
  const sql = `${isLateral ? 'LATERAL ' : ''}(${sqlOf(query)})`
  return aliased(sql, query.columns, fields, `unnamed_${scope.sources.length}`)
}

/** Returns DuckDB's name for the table of a `RangeVar`. */
export function relationName(relation: Fields, context: Context): string {
  const { catalogname, schemaname, relname } = relation as Record<string, string | undefined>
  const parts = [catalogname, schemaname && schemaName(schemaname, context), relname]
  return parts.flatMap((part) => (part === undefined ? [] : nameSql(part))).join('.')
}

export function tableOf(fields: Fields, scope: Scope): From {
  expectOnly(fields, 'catalogname schemaname relname inh relpersistence alias')
  const [own, name] = [String(fields['relname']), relationName(fields, scope.context)]
  const query = 'schemaname' in fields ? undefined : scope.queries.get(own)
  if (query === undefined) scope.context.limits.search(scope.queries.size)
  if (query === undefined && !('schemaname' in fields))
    checkDistinct(own, [...scope.queries.keys()])
  const columns = query ?? scope.context.relation(name).columns
  if (query === undefined) scope.context.limits.allowForStored(columns.length)
  const alias = fields['alias'] as Fields | undefined
  if (query !== undefined || alias?.['colnames'] !== undefined)
    return aliased(name, columns, fields, own)
  const shown = String(alias?.['aliasname'] ?? own)
  const table = alias === undefined ? name : nameSql(shown)
  const source: Source = {
    alias: shown,
    schema: String(fields['schemaname'] ?? 'public'),
    columns: columns.map((each) => ({ ...each, sql: `${table}.${nameSql(each.name)}` })),
  }
  return { sql: alias ? `${name} AS ${table}` : name, sources: [source], columns: source.columns }
}

/** Gives columns the names of a list, which may be shorter. */
export function renamed(columns: Relation['columns'], list: unknown): Relation['columns'] {
  const names = namesOf(list)
  if (names.length > columns.length) throw new NotPostgres('more names than columns')
  return columns.map(({ name, type }, at) => ({ name: names[at] ?? name, type }))
}

/** Names an item and all its columns. For DuckDB, no two of them may differ only in their case. */
function aliased(sql: string, given: Relation['columns'], fields: Fields, implied: string): From {
  const { aliasname = implied, colnames } = (fields['alias'] ?? {}) as Fields
  const [alias, taken] = [String(aliasname), new Set<string>()]
  const names: string[] = []
  const columns = renamed(given, colnames).map(({ name, type }, at) => {
    names.push(nameSql(taken.has(fold(name)) ? `${name} ${at}` : name))
    taken.add(fold(name))
    return { name, type, sql: `${nameSql(alias)}.${names[at]}` }
  })
  const written = `${sql} AS ${nameSql(alias)} (${names.join(', ')})`
  return { sql: written, sources: [{ alias, columns }], columns }
}

function sampleOf(fields: Fields, scope: Scope): From {
  expectOnly(fields, 'relation method args repeatable')
  const [table, method] = [plainItemOf(fields['relation'], scope), lastName(fields['method'])]
  const number = (node: unknown): number => Number(spellingOf(valueOf(node, scope)))
  if (method !== 'bernoulli' && method !== 'system') throw new NotPostgres(method)
  const seed = 'repeatable' in fields ? ` REPEATABLE (${number(fields['repeatable'])})` : ''
  const share = `${number(listOf(fields['args'])[0])} PERCENT`
  return { ...table, sql: `${table.sql} TABLESAMPLE ${method} (${share})${seed}` }
}

function functionsOf(fields: Fields, scope: Scope): From {
  expectOnly(fields, 'lateral ordinality is_rowsfrom functions alias')
  const nodes = listOf(fields['functions']).flatMap((each) => {
    const [node] = listOf(unwrap(each)[1]['items'])
    const [, call] = unwrap(node)
    if (lastName(call['funcname']) !== 'unnest') return [node]
    return listOf(call['args']).map((list) => ({ FuncCall: { ...call, args: [list] } }))
  })
  const alias = (fields['alias'] as Fields | undefined)?.['aliasname']
  const lists = nodes.flatMap((node): readonly Field[] => {
    const [kind, call] = unwrap(node)
    const value: Applied = kind === 'FuncCall' ? callOf(call, scope) : valueOf(node, scope)
    if (value.isSet === true && value.items !== undefined) return value.items
    if (/^(?:foreign|record)$/.test(value.type.name))
      throw unsupported(`${columnName(node)}() in FROM`, DIALECT_HINT)
    const name = nodes.length === 1 && typeof alias === 'string' ? alias : columnName(node)
    return [{ name, type: value.type, sql: value.isSet === true ? value.sql : `[${value.sql}]` }]
  })
  if (fields['ordinality'] === true) {
    const longest = `greatest(${lists.map(({ sql }) => `len(${sql})`).join(', ')})`
    lists.push({ name: 'ordinality', type: INT8, sql: `generate_series(1, ${longest})` })
  }
  return aliased(`(${rowsOfLists(lists)})`, lists, fields, columnName(nodes[0]))
}

function rowsOfLists(lists: readonly Value[]): string {
  const typed = (sql: string, { type }: Value): string =>
    /^(?:int4|numeric)$/.test(type.name) ? castAs(sql, type).sql : sql
  const [only] = lists
  // As a table, a long series needs no memory.
  if (lists.length === 1 && only !== undefined && /^generate_series\((?!.*SELECT)/s.test(only.sql))
    return `SELECT ${typed('series_.item_', only)} FROM ${only.sql} AS series_ (item_)`
  return `SELECT ${lists.map((list) => typed(`unnest(${list.sql})`, list)).join(', ')}`
}

/** Translates a side of a join. A witness tells its row of only NULLs from a missing row. */
function sideOf(node: unknown, scope: Scope): From {
  const item = itemOf(node, scope)
  const [source, other] = item.sources
  if (source === undefined || other !== undefined || !scope.context.witnessed.has(source.alias))
    return item
  if (source.units === undefined) return withColumn(item, 'witness', { sql: 'true', type: BOOL })
  return { ...item, sources: [{ ...source, witness: source.units }] }
}

/** Returns each `alias.column` that a condition demands to equal something, with NUL as its dot. */
function equatedNames(condition: unknown): string[] {
  const { boolop, args, kind, name, lexpr, rexpr } = unwrap(condition)[1]
  if (boolop === 'AND_EXPR') return listOf(args).flatMap(equatedNames)
  if (kind !== 'AEXPR_OP' || lastName(name) !== '=') return []
  return [lexpr, rexpr].map((node) => namesOf(unwrap(node)[1]['fields']).join('\0'))
}

function joinOf(fields: Fields, scope: Scope): From {
  expectOnly(fields, 'jointype isNatural larg rarg usingClause quals alias')
  const kind = String(fields['jointype']).replace('JOIN_', '')
  const left = sideOf(fields['larg'], scope)
  // PostgreSQL's parser takes these keywords of DuckDB for an alias.
  if (/^(?:semi|anti|asof|positional)$/.test(left.sources.at(-1)?.alias ?? ''))
    throw new NotPostgres(kind)
  const right = sideOf(fields['rarg'], withFrom(scope, left))
  const isNatural = fields['isNatural'] === true
  const sought = isNatural ? left.columns.map(({ name }) => name) : namesOf(fields['usingClause'])
  scope.context.limits.search(sought.length * (left.columns.length + right.columns.length))
  const names = isNatural ? sought.filter((name) => findColumn(right.columns, name)) : sought
  const pairs = names.map(
    (name) => [left, right].map(({ columns }) => getColumn(columns, name)) as [Field, Field],
  )
  const [paired, compared] = [new Set(pairs.flat()), new Set(equatedNames(fields['quals']))]
  // A column that must be equal to something is not NULL in any row that the join finds.
  const equated = (source: Source): Field | undefined =>
    source.columns.find((each) => paired.has(each) || compared.has(`${source.alias}\0${each.name}`))
  const optional = ({ sources }: From, side: string): Source[] =>
    sources.map((each) => {
      if (kind !== side && kind !== 'FULL') return each
      const witness = each.witness ?? (kind === side ? equated(each)?.sql : undefined)
      return { ...each, isOptional: true, witness }
    })
  const sources = [...optional(left, 'RIGHT'), ...optional(right, 'LEFT')]
  const columns = [
    ...pairs.map((pair) => merged(kind, pair, scope.context)),
    ...[...left.columns, ...right.columns].filter((column) => !paired.has(column)),
  ]
  const on =
    'quals' in fields
      ? conditionOf(fields['quals'], {
          ...scope,
          sources: [...left.sources, ...right.sources],
          columns,
        })
      : pairs.map(([a, b]) => operate('=', a, b, scope.context).sql).join(' AND ') || 'true'
  const isNested = unwrap(fields['rarg'])[0] === 'JoinExpr' && right.sources.length > 1
  const sql = `${left.sql} ${kind} JOIN ${isNested ? `(${right.sql})` : right.sql} ON ${on}`
  if (!('alias' in fields)) return { sql, sources, columns }
  return aliased(`(SELECT ${listSql(columns)} FROM ${sql})`, columns, fields, '')
}

/** Returns the one column that USING makes of two. */
function merged(kind: string, pair: readonly [Field, Field], context: Context): Field {
  const [left, right] = unify(pair, context) as [Value, Value]
  const sql = { FULL: `coalesce(${left.sql}, ${right.sql})`, RIGHT: right.sql }[kind] ?? left.sql
  return { name: pair[0].name, type: left.type, sql }
}
