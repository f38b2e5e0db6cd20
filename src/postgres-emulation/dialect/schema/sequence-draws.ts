/** Finds the sequences that a statement advances, and where its result can show their values. */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { firstWord } from '../../../sql/statements.ts'
import { recordParameters } from '../../../sql/table-record.ts'
import { StatementText } from '../syntax/statement-text.ts'
import {
  constantText,
  type Fields,
  findAll,
  lastName,
  listOf,
  statementOf,
  unwrap,
} from '../syntax/syntax-tree.ts'
import type { NumberedColumn, Relation } from '../typed/context.ts'
import { isInteger } from '../typed/types.ts'
import { fold } from '../../../sql/names.ts'
import { insertedRows, isDefault, positionOf } from './identities.ts'
import { findToken, itemEnd, nameAt } from './source.ts'
import { isSameName } from '../../../sql/schema/table.ts'

/** A longer INSERT is a bulk load, which returning its numbers would slow down. */
const RETURNED_ROWS_MAX = 1_000

export interface Draw {
  /** The `sequenceKey`; null if it may be any sequence. */
  readonly sequence: string | null
  /** `restart` is `setval(…, false)`, which leaves the session's own value as it is. */
  readonly kind: 'nextval' | 'setval' | 'restart'
  /** The last row has the value: in this column of an INSERT, or at this position of a query. */
  readonly shownIn?: string | number | undefined
}

export interface Draws {
  readonly list: readonly Draw[]
  readonly hasReturning?: boolean
}

type Tables = ReadonlyMap<string, Relation>

export const ANY_SEQUENCE: Draw = { sequence: null, kind: 'nextval' }

/** Returns one text for all ways to write a sequence's name. */
export function sequenceKey(written: string): string {
  const [schema, name] = recordParameters(fold(written))
  return schema === 'main' || schema === 'public' ? name : `${schema}.${name}`
}

/** Returns the value of a call's only argument, if that is a string. */
export function stringArgument(text: StatementText, call: number): string | null {
  if (text.tokens[call + 2]?.kind !== 'string' || text.text(call + 3) !== ')') return null
  return text
    .written(call + 2)
    .slice(1, -1)
    .replaceAll("''", "'")
}

/** Reads a CREATE TABLE as DuckDB prints it. */
export function numberedColumns(sql: string): Relation['numbered'] {
  const found: NumberedColumn[] = []
  if (!sql.includes('nextval(')) return found
  const text = new StatementText(sql)
  let start = findToken(text, 0, '(') + 1
  for (let at = start; at < text.tokens.length; at++) {
    if (text.text(at) !== 'nextval' || text.text(at + 1) !== '(') continue
    while (itemEnd(text, start) < at) start = itemEnd(text, start) + 2
    const name = stringArgument(text, at)
    if (name === null) return null
    const isPlain = text.text(at - 2) === 'default' && text.text(at + 4) === ')'
    found.push({ column: nameAt(text, start), sequence: sequenceKey(name), isPlain })
  }
  return found
}

/** Judges a statement that was not translated by its words. */
export function untypedDraws(sql: string): Draws {
  const isDefinition = /^(?:CREATE|ALTER|COMMENT)$/.test(firstWord(sql, 'duckdb'))
  const words = isDefinition
    ? /\bselect\b[^]{0,999}\bnextval\b/i
    : /\b(?:insert|copy|nextval|setval|default)\b/i
  return { list: words.test(sql) ? [ANY_SEQUENCE] : [] }
}

/** @param tables the tables that the translation has used, by their names in SQL */
export function drawsOf(
  { sql, tree }: { readonly sql: string; readonly tree: unknown },
  tables: Tables,
  values: readonly QueryValue[],
): Draws {
  const hasCalls = /nextval|setval/i.test(sql)
  const hasDefaults =
    [...tables.values()].some(({ numbered }) => numbered?.length !== 0) &&
    /insert|default/i.test(sql)
  const statement = statementOf(tree)
  const [kind, top] = unwrap(statement)
  if ((!hasCalls && !hasDefaults) || kind === 'ViewStmt') return { list: [] }
  const tablesOf = ({ relation }: Fields): Relation[] =>
    [...tables].flatMap(([name, table]) =>
      isSameName(recordParameters(name)[1], String((relation as Fields)['relname'])) ? [table] : [],
    )
  const [target, namesake] = kind === 'InsertStmt' ? tablesOf(top) : []
  const lastRow = target === undefined || namesake !== undefined ? null : lastValues(top, target)
  const places = kind === 'SelectStmt' ? resultValues(top) : (lastRow ?? [])
  const calls = (hasCalls ? findAll(statement, 'FuncCall') : [])
    .filter(({ funcname }) => /^(?:next|set)val$/.test(lastName(funcname)))
    .toSorted((a, b) => Number(a['location']) - Number(b['location']))
    .map((call): Draw => ({
      ...drawOfCall(call, values),
      shownIn: places.find(([, node]) => unwrap(node)[1] === call)?.[0],
    }))
  const defaults = findAll(statement, 'InsertStmt', 'UpdateStmt', 'MergeStmt').flatMap((change) =>
    tablesOf(change).flatMap((table) => defaultDraws(change, table, change === top ? places : [])),
  )
  const list = [...calls, ...defaults]
  const counts = Map.groupBy(list, ({ sequence }) => sequence)
  // DuckDB does not promise the order of several calls of one sequence.
  const isSingle = ({ sequence }: Draw): boolean =>
    !counts.has(null) && counts.get(sequence)?.length === 1
  return {
    list: list.map((draw) => (isSingle(draw) ? draw : { ...draw, shownIn: undefined })),
    hasReturning: 'returningClause' in top,
  }
}

/** The expressions whose values a result can show, each after its `Draw.shownIn`. */
type Places = ReadonlyArray<readonly [string | number, unknown]>

function resultValues(select: Fields): Places {
  const isCut = ['sortClause', 'limitCount', 'distinctClause'].some((clause) => clause in select)
  if ((isCut && 'fromClause' in select) || findAll(select['targetList'], 'A_Star').length > 0)
    return []
  return listOf(select['targetList']).map((target, at) => [at, unwrap(target)[1]['val']])
}

/** Returns the integer columns of an INSERT's last row, if RETURNING ends with that row. */
function lastValues(insert: Fields, table: Relation): Places {
  const rows = insertedRows(insert)
  if (rows === null || rows.length > RETURNED_ROWS_MAX || table.numbered === null) return []
  const conflict = insert['onConflictClause'] as Fields | undefined
  if (conflict !== undefined && (rows.length > 1 || conflict['action'] !== 'ONCONFLICT_NOTHING'))
    return []
  return table.columns
    .filter(({ type }) => isInteger(type))
    .map(({ name }) => [name, rows.at(-1)?.[positionOf(name, insert['cols'], table)]])
}

function drawOfCall({ funcname, args }: Fields, values: readonly QueryValue[]): Draw {
  const [first, , isCalled] = listOf(args)
  const name = textOf(first, values)
  const sequence = name === null ? null : sequenceKey(name)
  if (lastName(funcname) === 'nextval') return { sequence, kind: 'nextval' }
  const flag = unwrap(isCalled)[1]['boolval'] as Fields | undefined
  return { sequence, kind: flag !== undefined && flag['boolval'] !== true ? 'restart' : 'setval' }
}

/** Returns the text of a constant or a parameter; otherwise null. */
export function textOf(node: unknown, values: readonly QueryValue[]): string | null {
  const [kind, { arg, number }] = unwrap(node)
  if (kind === 'TypeCast') return textOf(arg, values)
  const value = kind === 'ParamRef' ? values[Number(number) - 1] : constantText(node)
  return typeof value === 'string' ? value : null
}

function defaultDraws(change: Fields, table: Relation, places: Places): Draw[] {
  const sets = findAll([change['targetList'], change['onConflictClause']], 'ResTarget')
  const reset = sets.filter(({ val }) => findAll(val, 'SetToDefault').length > 0)
  const isUpdate = 'targetList' in change
  if (table.numbered === null) return isUpdate && reset.length === 0 ? [] : [ANY_SEQUENCE]
  return table.numbered.flatMap(({ column, sequence, isPlain }): Draw[] => {
    const at = positionOf(column, change['cols'], table)
    const isOmitted =
      insertedRows(change)?.some((row) => isDefault(row[at])) ?? (at < 0 || !('cols' in change))
    const isReset = reset.some(({ name }) => isSameName(String(name), column))
    if (!isReset && (isUpdate || !isOmitted)) return []
    const isShown = isPlain && places.some(([name, node]) => name === column && isDefault(node))
    return [{ sequence, kind: 'nextval', shownIn: isShown ? column : undefined }]
  })
}
