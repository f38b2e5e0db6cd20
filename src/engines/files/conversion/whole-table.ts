/** Finds the doubts that only the typed rows of a table can show. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import { isOneOf } from '../columns/cell-formats.ts'
import type { ReadContext } from '../types.ts'

/** Bounds, mistyped numbers, errors of spreadsheets and placeholders name no column or unit. */
const NO_TITLE =
  /^[-+<>≤≥~(\p{Sc} ]*\d\S*$|^#|^[*?x]+$|^(?:unknown|missing|pending|tb[acd]|n\.? ?[adk]\.?|error)$/iu
const VALUE_TYPE = /^(?:[A-Z]*INT|DOUBLE|DECIMAL|DATE|TIME)/
/** Words that stand in more rows are placeholders, too. */
const HEADERS_MAX = 3
const YEARS_AHEAD_MAX = 10

/**
 * Reports a row with words where the others have numbers or dates, as a line of units or the header
 * of a second table has. It would count as a row also in queries of the other columns.
 * @param strays the cells that keep each column from having a type
 */
export async function strayRowNotices(
  columns: readonly TableColumn[],
  strays: ReadonlyMap<string, readonly string[]>,
  { connection, target, settings }: ReadContext,
): Promise<TableNotice[]> {
  const words = [...strays].flatMap(([name, cells]) => {
    const [cell, titles] = [sqlIdentifier(name), cells.filter((one) => !NO_TITLE.test(one))]
    return titles.length === 0 ? [] : `CASE WHEN ${isOneOf(cell, titles)} THEN ${cell} END`
  })
  if (words.length === 0 || settings.accept?.includes('stray-text') === true) return []
  const lacksValues = columns.flatMap(({ name, type }) => {
    if (VALUE_TYPE.test(type)) return `${sqlIdentifier(name)} IS NULL`
    return strays.has(name)
      ? `NOT coalesce(${sqlIdentifier(name)} ~ '[^[:alpha:]]*[0-9].*', false)`
      : []
  })
  const sql = `SELECT min(place), array_to_string(words, '", "') FROM (
      SELECT row_number() OVER () AS place, ${lacksValues.join(' AND ')} AS is_bare,
        list_filter([${words.join(', ')}], lambda word: word IS NOT NULL) AS words FROM ${target})
    WHERE CASE place WHEN 1 THEN len(words) + is_bare::INT > 1 ELSE is_bare AND list_unique(words) > 1 END
    GROUP BY words HAVING count(*) <= ${HEADERS_MAX} ORDER BY 1 LIMIT 1`
  return (await strings(await duckdb.query(connection, sql))).map(([place, cells]) => ({
    kind: place === '1' ? 'line-of-units' : 'second-table',
    message: `Row ${place} of the table has "${cells}" where others have numbers or dates, so it may be a line of units or the header of another table.`,
    nextStep: 'Delete such a line, and give a second table a file of its own.',
    file: null,
    line: null,
    column: null,
  }))
}

/** Years of two digits are no doubt unless a date lands far ahead, as a birth in 55 does. */
export async function withCenturies(
  notices: readonly TableNotice[],
  columns: readonly TableColumn[],
  { connection, target }: ReadContext,
): Promise<TableNotice[]> {
  const judged: TableNotice[] = []
  const year = new Date().getUTCFullYear()
  for (const notice of notices) {
    const column = columns.find(({ name }) => name === notice.column)
    if (
      notice.kind === 'two-digit-years' &&
      column !== undefined &&
      /^(?:DATE|TIMESTAMP)\w*$/.test(column.type)
    ) {
      const cell = sqlIdentifier(column.name)
      const sql = `SELECT year(min(${cell})), year(max(${cell})) FROM ${target}`
      const [[first, last] = []] = await strings(await duckdb.query(connection, sql))
      const isLikely = Number(last) <= year + (Number(first) < 2000 ? 0 : YEARS_AHEAD_MAX)
      judged.push(isLikely ? { ...notice, isDoubt: false } : notice)
    } else judged.push(notice)
  }
  return judged
}
