/** Applies the rule of text-order.ts to a column in DuckDB, and words its doubt. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { columnShapes, leavesOf } from '../json/json-types.ts'
import { suspect, type Suspicion } from './text-order.ts'

/** Runs work on a connection that sees the table. */
export type Connected = <T>(work: (connection: duckdb.Connection) => Promise<T>) => Promise<T>

/** The column itself, or a value inside it. */
export interface JudgedLeaf {
  /** The path for messages, such as `items[].price`. */
  readonly label: string
  readonly suspicion: Suspicion | null
}

/** The kinds that releases gave this doubt. Accepting one of them accepts all. */
export const ORDER_KINDS: readonly string[] = ['stray-text', 'dates-as-text', 'stored-as-text']
/** These doubts already say why a column is text, and every query gets them. */
const OPEN_READING = /^(?:ambiguous|mixed|stray)-/
/** These notices name a cell because of which a column is text. */
const CAUSE = /^(?:stray-text|kept-as-text|stored-as-text|not-converted)$/
const VALUES_MAX = 256
const SHAPES_MAX = 2048
const CHARS_MAX = 100

/** Whether a column has text that neither a setting nor another doubt accounts for. */
export function isOpenText({ name, type }: TableColumn, record: TableRecord): boolean {
  if (!type.includes('VARCHAR') || configuredType(name, record.settings) !== null) return false
  return (
    type !== 'VARCHAR' ||
    !record.notices.some(
      ({ column, kind, isDoubt }) => column === name && isDoubt === true && OPEN_READING.test(kind),
    )
  )
}

export async function judgeColumn(
  connection: duckdb.Connection,
  table: string,
  { name, type }: TableColumn,
  firstRow = 0,
): Promise<JudgedLeaf[]> {
  const rows = firstRow === 0 ? '' : ` WHERE rowid >= ${firstRow}`
  const source = `(SELECT ${sqlIdentifier(name)} FROM main.${sqlIdentifier(table)}${rows})`
  const leaves =
    type === 'VARCHAR'
      ? [{ name, type, source, label: name }]
      : (await columnShapes(connection, source)).flatMap((shape) => leavesOf(shape, source))
  const judged: JudgedLeaf[] = []
  for (const leaf of leaves) {
    const texts = `(FROM (SELECT ${sqlIdentifier(leaf.name)} AS v FROM ${leaf.source}) WHERE v IS NOT NULL)`
    const suspicion = leaf.type === 'VARCHAR' ? await judgeTexts(connection, texts) : null
    judged.push({ label: leaf.label, suspicion })
  }
  return judged
}

/** Picks some of many different values by their hash, so that the order of rows has no effect. */
async function judgeTexts(connection: duckdb.Connection, texts: string): Promise<Suspicion | null> {
  const query = async (sql: string): Promise<string[][]> =>
    await strings(await duckdb.query(connection, sql))
  const [[distinct] = []] = await query(`SELECT approx_count_distinct(v) FROM ${texts}`)
  const step = Math.max(1, Math.ceil(Number(distinct) / VALUES_MAX))
  const picked = await query(
    `SELECT left(v, ${CHARS_MAX}), count(*) FROM ${texts} WHERE hash(v) % ${step} = 0 GROUP BY v LIMIT ${VALUES_MAX * 4}`,
  )
  const counts = new Map(picked.map(([text = '', count]) => [text, Number(count)]))
  const found = suspect(counts)
  if (step === 1 || found?.misplaced !== null) return found
  // A single value can spoil the order, so add the ends of each arrangement of digits.
  const ends = await query(
    `SELECT left(min(v), ${CHARS_MAX}), left(max(v), ${CHARS_MAX}) FROM (SELECT DISTINCT v FROM ${texts})
     GROUP BY translate(v, '123456789', '000000000') ORDER BY 1 LIMIT ${SHAPES_MAX}`,
  )
  for (const text of ends.flat()) counts.set(text, counts.get(text) ?? 0)
  return suspect(counts)
}

/** Returns the doubt about a leaf; none if its values are in order. */
export function orderNotices(
  column: string,
  { label, suspicion }: JudgedLeaf,
  { settings, notices }: TableRecord,
): TableNotice[] {
  if (suspicion === null || suspicion.misplaced === null) return []
  const { hasDates, misplaced } = suspicion
  const cause = notices.findLast((notice) => notice.column === label && CAUSE.test(notice.kind))
  const remedy =
    settings.convertText === true
      ? `Set ${hasDates ? 'dateFormat or ' : ''}types.${column} of the table`
      : 'Set convertText: true for the database or the table'
  return [
    {
      kind: hasDates ? 'dates-as-text' : 'stray-text',
      message: `Column ${label} seems to hold ${hasDates ? 'dates or times' : 'quantities'}, but sorts as text: "${misplaced.join('" comes before "')}".${cause === undefined ? '' : ` ${cause.message}`}`,
      nextStep: `${remedy}, correct the cells, or cast the column in the query. To keep the text, set types.${column} to ${label === column ? 'VARCHAR' : 'JSON'}.`,
      isDoubt: true,
      file: cause?.file ?? null,
      line: cause?.line ?? null,
      column,
    },
  ]
}
