/**
 * PostgreSQL returns the rows of an upsert in the order in which it got them, and frameworks assign
 * keys by that position. DuckDB does not, so each returned row is looked up among the given ones.
 */
import { isSameName } from '../../../../sql/schema/table.ts'
import { type Fields, listOf, namesOf, unwrap } from '../../syntax/syntax-tree.ts'
import { isVolatile, nameSql, refusalSql } from '../sql-text.ts'
import { castAs, type Field, TEXT } from '../types.ts'

export interface GivenRows {
  /** Defines the query `rows_` of WITH, which has the given rows in their order. */
  readonly rows: string
  /** The columns by which a returned row is found. */
  readonly columns: readonly Field[]
  /** Whether rows that agree in these columns can be taken for each other. */
  readonly areEnough: boolean
}

/** Whether a row that is returned has the given value in this column, also after DO UPDATE. */
function keepsValue(column: Field, key: readonly Field[], conflict: Fields): boolean {
  if (conflict['action'] === 'ONCONFLICT_NOTHING') return true
  const set = listOf(conflict['targetList'])
    .map((target) => unwrap(target)[1])
    .find(({ name }) => isSameName(String(name), column.name))
  if (set === undefined) return key.includes(column)
  return isSameName(namesOf(unwrap(set['val'])[1]['fields']).join('.'), `excluded.${column.name}`)
}

/** @param known those of the `given` columns whose values are in `rows_` */
export function tellingColumns(
  given: readonly Field[],
  known: readonly Field[],
  key: readonly Field[],
  conflict: Fields,
): Omit<GivenRows, 'rows'> {
  const kept = known.filter((column) => keepsValue(column, key, conflict))
  const hasKey = key.length > 0 && key.every((column) => kept.includes(column))
  return { columns: hasKey ? key : kept, areEnough: hasKey || kept.length === given.length }
}

/** @param valuesOf returns the SQL of a column's value in each row of VALUES */
export function givenValues(
  filled: readonly Field[],
  valuesOf: (column: Field) => string[],
  key: readonly Field[],
  conflict: Fields,
): GivenRows {
  const values = new Map(filled.map((column) => [column, valuesOf(column)]))
  const listFor = (column?: Field): string[] => (column && values.get(column)) ?? []
  const given = filled.filter((column) => listFor(column).some((sql) => sql !== 'DEFAULT'))
  const known = given.filter((column) =>
    listFor(column).every((sql) => sql !== 'DEFAULT' && !isVolatile(sql)),
  )
  const telling = tellingColumns(given, known, key, conflict)
  const names = ['one_', ...telling.columns.map(({ name }) => nameSql(name))]
  const tuples = listFor(filled[0]).map(
    (_, at) => `(${['1', ...telling.columns.map((column) => listFor(column)[at])].join(', ')})`,
  )
  return { ...telling, rows: `rows_ (${names.join(', ')}) AS (VALUES ${tuples.join(', ')})` }
}

/**
 * @param serial a column that numbers new rows, and so orders equal ones
 * @param upsertSql writes the upsert with these results
 */
export function inGivenOrder(
  { rows, columns, areEnough }: GivenRows,
  results: readonly Field[],
  serial: string | undefined,
  upsertSql: (results: readonly Field[]) => string,
): string {
  const fields = columns.map(({ name, type }, at) => `f${at}: ${castAs(nameSql(name), type).sql}`)
  const key = `{${['one: 1', ...fields].join(', ')}}`
  const upsert = upsertSql([
    ...results.map((result, at) => ({ ...result, name: `result_${at}` })),
    { name: 'key_', sql: key, type: TEXT },
    { name: 'at_', sql: serial === undefined ? '1' : nameSql(serial), type: TEXT },
  ])
  const refusal = refusalSql('RETURNING in order for rows of ON CONFLICT that it cannot tell apart')
  const turn = 'row_number() OVER (PARTITION BY key_ ORDER BY at_)'
  const onlyTurn = areEnough ? turn : `CASE WHEN ${turn} > 1 THEN ${refusal} ELSE 1 END`
  const numbered = `SELECT ${key} AS key_, row_number() OVER () AS at_ FROM rows_`
  const shown = results.map(({ name }, at) => `result_${at} AS ${nameSql(name)}`)
  return `WITH ${rows}, changed_ AS MATERIALIZED (${upsert}) SELECT ${shown.join(', ')}
    FROM (SELECT *, ${turn} AS turn_ FROM changed_) AS new_
    LEFT JOIN (SELECT *, ${onlyTurn} AS turn_ FROM (${numbered})) AS given_ USING (key_, turn_)
    ORDER BY given_.at_`
}
