/**
 * Completes queries whose meaning in PostgreSQL depends on the tables' definitions: those that
 * group by a primary key alone, name a constraint, or ask for the sequence of a column.
 */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { type EngineObjects, TABLE_LISTS } from '../../catalog/engine-objects.ts'
import { nameParts, StatementText } from '../syntax/statement-text.ts'
import {
  constantText,
  type Fields,
  findAll,
  lastName,
  listOf,
  namesOf,
  unwrap,
  walk,
} from '../syntax/syntax-tree.ts'
import { noConstraint } from './alter-table.ts'
import { Draft, unsupported } from './draft.ts'
import { columnOf } from './sequences.ts'
import { relationsOf } from './spaced-offsets.ts'
import { startOf } from './source.ts'
import { columnList, isSameName, type Table } from '../../../sql/schema/table.ts'
import { sequenceText } from './table-sql.ts'
import { checkUpsert, doubtfulUpserts } from './upserts.ts'
import { fixViewNames } from './view-names.ts'

/** The usual aggregates. A column in another one is harmless: it only costs a look at the keys. */
const AGGREGATE =
  /^(?:count|sum|avg|min|max|every|any_value|median|mode|list|first|last|corr|arg_m\w+|bool_\w+|bit_(?:and|or|xor)|\w+_agg|stddev\w*|var(?:iance|_\w+)|(?:percentile|quantile|approx|regr|covar)\w*)$/

/** A column's name, and the name of its table if that is written. */
type Reference = readonly [column: string, table: string | undefined]

interface Grouping {
  readonly relations: readonly Fields[]
  readonly grouped: readonly Reference[]
  /** Columns outside of aggregates that are not grouped. */
  readonly loose: readonly Reference[]
  /** The first item of GROUP BY that is a column or a position. */
  readonly item: Fields
}

function referenceOf(fields: Fields): Reference {
  const names = namesOf(fields['fields'])
  return [names.at(-1) ?? '', names.at(-2)]
}

function aliasOf(relation: Fields): string {
  return String((relation['alias'] as Fields | undefined)?.['aliasname'] ?? relation['relname'])
}

/** Returns a node's text without positions, so that equal expressions have equal texts. */
function shapeOf(fields: unknown): string {
  return JSON.stringify(fields, (key, value: unknown) => (key === 'location' ? undefined : value))
}

function groupingOf(select: Fields, withNames: ReadonlySet<unknown>): Grouping[] {
  const items = listOf(select['groupClause']).map(unwrap)
  const item = items.find(([kind]) => kind === 'ColumnRef' || kind === 'A_Const')?.[1]
  if (item === undefined) return []
  const targets = listOf(select['targetList']).map((target) => unwrap(target)[1])
  const values = items.map(([kind, fields]) => {
    const position = Number((fields['ival'] as Fields | undefined)?.['ival'])
    const name = kind === 'ColumnRef' ? namesOf(fields['fields']).join('.') : null
    const target = targets[position - 1] ?? targets.find((each) => each['name'] === name)
    return target === undefined ? ([kind, fields] as const) : unwrap(target['val'])
  })
  const grouped = values.filter(([kind]) => kind === 'ColumnRef').map(([, f]) => referenceOf(f))
  const shapes = new Set([...items, ...values].map(([, fields]) => shapeOf(fields)))
  const relations: Fields[] = []
  walk(select['fromClause'], (kind, fields) => {
    const isRenamed = (fields['alias'] as Fields | undefined)?.['colnames'] !== undefined
    const isWith = !('schemaname' in fields) && withNames.has(fields['relname'])
    if (kind === 'RangeVar' && !isRenamed && !isWith) relations.push(fields)
    return kind !== 'RangeSubselect' && kind !== 'quals'
  })
  const loose: Reference[] = []
  const collect = (tree: unknown, outputs: readonly unknown[]): void =>
    walk(tree, (kind, fields) => {
      if (/^[A-Z]/.test(kind) && shapes.has(shapeOf(fields))) return false
      if (kind === 'FuncCall')
        return 'over' in fields || !AGGREGATE.test(lastName(fields['funcname']))
      if (kind !== 'ColumnRef') return true
      const [column, table] = referenceOf(fields)
      const isGrouped = grouped.some(
        ([name, of]) => name === column && (of ?? table) === (table ?? of),
      )
      if (!isGrouped && (table !== undefined || !outputs.includes(column)))
        loose.push([column, table])
      return false
    })
  collect([targets, select['havingClause'], select['windowClause']], [])
  collect(
    [select['sortClause'], select['distinctClause']],
    targets.map(({ name }) => name),
  )
  return grouped.length > 0 && loose.length > 0 ? [{ relations, grouped, loose, item }] : []
}

function groupingsOf(tree: unknown): Grouping[] {
  const withNames = new Set(findAll(tree, 'CommonTableExpr').map(({ ctename }) => ctename))
  return findAll(tree, 'SelectStmt', 'larg', 'rarg').flatMap((each) => groupingOf(each, withNames))
}

/** Returns the calls of `pg_get_serial_sequence` with constants within `setval` and its kin. */
function sequenceCalls(tree: unknown): Fields[] {
  return findAll(tree, 'FuncCall')
    .filter(({ funcname }) => /^(?:set|next|curr)val$/.test(lastName(funcname)))
    .flatMap(({ args }) => findAll(listOf(args)[0], 'FuncCall'))
    .filter(({ funcname }) => lastName(funcname) === 'pg_get_serial_sequence')
    .filter(({ args }) => listOf(args).every((value) => constantText(value) !== null))
}

/** Returns the table and the target of each `INSERT … ON CONFLICT ON CONSTRAINT`. */
function namedConflicts(tree: unknown): Array<readonly [unknown, Fields]> {
  return findAll(tree, 'InsertStmt').flatMap(({ relation, onConflictClause: clause }) => {
    const target = (clause as Fields | undefined)?.['infer'] as Fields | undefined
    return target !== undefined && 'conname' in target ? [[relation, target] as const] : []
  })
}

export function needsTables(tree: unknown, statement: StatementText): boolean {
  const { tokens } = statement
  if (statement.text(0) === 'create' && findAll(tree, 'ViewStmt').length > 0) return true
  if (tokens.some(({ text }) => text === 'conflict') && namedConflicts(tree).length > 0) return true
  if (tokens.some(({ text }) => text === 'conflict') && doubtfulUpserts(tree).length > 0)
    return true
  if (tokens.some(({ text }, at) => text === 'overriding' && statement.text(at + 1) === 'user'))
    return true
  if (!tokens.some(({ text }) => text === 'group' || text === 'pg_get_serial_sequence'))
    return false
  return groupingsOf(tree).length > 0 || sequenceCalls(tree).length > 0
}

/** Returns the lists that `completeQuery` needs. DuckDB goes through all tables for each. */
export function neededLists(tree: unknown): string[] {
  const isPlainView =
    findAll(tree, 'ViewStmt').length > 0 &&
    groupingsOf(tree).length + sequenceCalls(tree).length === 0
  return isPlainView ? ['schemas', 'columns'] : [...TABLE_LISTS, 'indexes']
}

/** Returns the names of the tables that `completeQuery` needs. */
export function neededTables(tree: unknown): string[] {
  return [
    ...relationsOf(tree).map(({ relname }) => String(relname)),
    ...sequenceCalls(tree).map((call) => argumentsOf(call).table.at(-1) ?? ''),
  ]
}

function argumentsOf(call: Fields): { readonly table: string[]; readonly column: string } {
  const [name = '', column = ''] = listOf(call['args']).map((value) => constantText(value) ?? '')
  return { table: nameParts(name), column }
}

/**
 * @param parameters null while the statement is only described
 * @throws SessionError for a column or a constraint that does not exist, and with 0A000
 */
export function completeQuery(
  sql: string,
  tree: unknown,
  objects: EngineObjects,
  parameters: readonly QueryValue[] | null,
): string {
  const text = new StatementText(sql)
  const draft = new Draft(objects)
  for (const grouping of groupingsOf(tree)) {
    const columns = grouping.relations.flatMap((relation) =>
      dependentColumns(grouping, aliasOf(relation), draft.find(draft.nameOf(relation))),
    )
    if (columns.length > 0) text.before(startOf(text, grouping.item), `${columns.join(', ')}, `)
  }
  if (findAll(tree, 'InsertStmt').some(({ override }) => override === 'OVERRIDING_USER_VALUE'))
    throw unsupported('OVERRIDING USER VALUE', 'Leave the identity column out.')
  for (const insert of doubtfulUpserts(tree)) checkUpsert(text, insert, draft, parameters)
  for (const view of findAll(tree, 'ViewStmt')) fixViewNames(text, view, draft)
  for (const call of sequenceCalls(tree)) {
    const { table: parts, column } = argumentsOf(call)
    const table = draft.get(draft.dottedName(parts))
    const { sequence } = columnOf(table, column)
    const start = startOf(text, call)
    const value = sequence === undefined ? 'NULL' : sequenceText(table.schema, sequence.name)
    text.replace(start, text.matching(start + 2 * namesOf(call['funcname']).length - 1), value)
  }
  for (const [relation, target] of namedConflicts(tree)) {
    const table = draft.get(draft.nameOf(relation))
    const key = table.constraints.find(({ name }) => name === target['conname'])
    if (key?.kind !== 'p' && key?.kind !== 'u') throw noConstraint(table, String(target['conname']))
    text.replace(startOf(text, target), startOf(text, target) + 2, `(${columnList(key.columns)})`)
  }
  return text.toString()
}

/** Returns the table's loose columns if its primary key is grouped: they change no group. */
function dependentColumns({ grouped, loose }: Grouping, alias: string, table?: Table): string[] {
  const key = table?.constraints.find(({ kind }) => kind === 'p')
  const has = (references: readonly Reference[], name: string): boolean =>
    references.some(([column, of = alias]) => isSameName(of, alias) && isSameName(column, name))
  if (table === undefined || key?.columns.every((name) => has(grouped, name)) !== true) return []
  return table.columns
    .filter(({ name }) => has(loose, name) || has(loose, '*'))
    .map(({ name }) => `${sqlIdentifier(alias)}.${sqlIdentifier(name)}`)
}
