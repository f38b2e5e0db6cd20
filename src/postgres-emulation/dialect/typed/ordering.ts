/** ORDER BY and windows. */
import { type Fields, lastName, listOf, unwrap } from '../syntax/syntax-tree.ts'
import { convert, expectSortable, type KeyUse, settle } from './casts.ts'
import { expectOnly, type Scope, unsupportedSyntax, valueOf } from './context.ts'
import { jsonKey } from './functions/json.ts'
import { nameSql } from './sql-text.ts'
import { apartFromTwins } from './twin-intervals.ts'
import { castAs, INT8, type Value } from './types.ts'

/** Returns a value that is equal for two rows if PostgreSQL takes theirs for equal. */
export function groupKey(value: Value): Value {
  return value.type.name === 'jsonb' ? jsonKey(value) : value
}

/** Translates an expression by which rows are sorted or grouped. */
export function keyOf(node: unknown, scope: Scope, use: KeyUse = 'sorts'): Value {
  const given = settle(valueOf(node, scope), scope.context)
  const value = use === 'groups' ? groupKey(given) : given
  expectSortable(value, scope.context, use)
  // DuckDB would take a number for the position of a column.
  return value.constant === undefined ? value : castAs(value.sql, value.type)
}

/** Writes ORDER BY, in which PostgreSQL sorts NULL as the largest value; nothing for no items. */
export function orderSql(items: unknown, keySql: (node: unknown, at: number) => string): string {
  const keys = listOf(items).map((item, at) => {
    const [, fields] = unwrap(item)
    expectOnly(fields, 'node sortby_dir sortby_nulls useOp')
    const operator = lastName(fields['useOp'])
    if (!/^[<>]?$/.test(operator)) throw unsupportedSyntax(`ORDER BY USING ${operator}`)
    const isDescending = fields['sortby_dir'] === 'SORTBY_DESC' || operator === '>'
    const nulls = /FIRST|LAST/.exec(String(fields['sortby_nulls']))?.[0]
    const isFirst = nulls === undefined ? isDescending : nulls === 'FIRST'
    return `${keySql(fields['node'], at)}${isDescending ? ' DESC' : ''}${isFirst ? ' NULLS FIRST' : ''}`
  })
  return keys.length === 0 ? '' : ` ORDER BY ${keys.join(', ')}`
}

/** The bits of the parser's `frameOptions`. The bit for an end is twice that for a start. */
const IS_WRITTEN = 0x1
const UNITS = { RANGE: 0x2, ROWS: 0x4, GROUPS: 0x8 }
const STARTS = {
  'UNBOUNDED PRECEDING': 0x20,
  'UNBOUNDED FOLLOWING': 0x80,
  'CURRENT ROW': 0x200,
  PRECEDING: 0x800,
  FOLLOWING: 0x2000,
}
const EXCLUSIONS = {
  ' EXCLUDE CURRENT ROW': 0x8000,
  ' EXCLUDE GROUP': 0x10000,
  ' EXCLUDE TIES': 0x20000,
}

function wordsOf(options: number, bits: Readonly<Record<string, number>>): string {
  return Object.entries(bits).find(([, bit]) => (options & bit) !== 0)?.[0] ?? ''
}

function frameSql(window: Fields, scope: Scope): string {
  const options = Number(window['frameOptions'])
  if ((options & IS_WRITTEN) === 0) return ''
  const unit = wordsOf(options, UNITS)
  const boundSql = (offset: unknown, words: string): string => {
    if (offset === undefined) return words
    const value = valueOf(offset, scope)
    if (unit !== 'RANGE') return `${convert(value, INT8, scope.context).sql} ${words}`
    const sortedBy = unwrap(listOf(window['orderClause'])[0])[1]['node']
    const type = sortedBy === undefined ? value.type : valueOf(sortedBy, scope).type
    if (/^(?:time|timetz|float.)$/.test(type.name))
      scope.context.differs('DuckDB ends a RANGE at midnight, NaN and infinities otherwise')
    const wanted = /^(?:date|time)/.test(type.name) ? { name: 'interval' } : type
    const distance = value.type.name === 'unknown' ? convert(value, wanted, scope.context) : value
    return `${apartFromTwins(distance, { name: 'frame' }, scope.context, false).sql} ${words}`
  }
  const start = boundSql(window['startOffset'], wordsOf(options, STARTS))
  const end = boundSql(window['endOffset'], wordsOf(options >> 1, STARTS))
  return ` ${unit} BETWEEN ${start} AND ${end}${wordsOf(options, EXCLUSIONS)}`
}

/** Writes a `WindowDef` in its parentheses. */
export function windowSql(window: Fields, scope: Scope): string {
  expectOnly(window, 'name refname partitionClause orderClause frameOptions startOffset endOffset')
  const keySql = (node: unknown): string => keyOf(node, scope).sql
  const groups = listOf(window['partitionClause']).map((node) => keyOf(node, scope, 'groups').sql)
  const parts = [
    'refname' in window ? nameSql(String(window['refname'])) : '',
    groups.length === 0 ? '' : ` PARTITION BY ${groups.join(', ')}`,
    orderSql(window['orderClause'], keySql),
    frameSql(window, scope),
  ]
  return `(${parts.join('').trim()})`
}
