/** pandas stores a period as its number since 1970, and its length only in the file's metadata. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableNotice } from '../../file-tables.ts'
import { configuredType } from '../columns/typed-columns.ts'
import type { ReadContext, SourceFile } from '../types.ts'
import { type ParquetSurvey, pathList } from './parquet-files.ts'

const MONTHS = 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' ')
const WEEKDAYS = 'SUN MON TUE WED THU FRI SAT'.split(' ')
/** The names in upper case are those of pandas before 2.2. */
const MICROSECONDS = new Map(
  Object.entries({
    h: 36e8,
    H: 36e8,
    min: 6e7,
    T: 6e7,
    s: 1e6,
    S: 1e6,
    ms: 1e3,
    L: 1e3,
    us: 1,
    U: 1,
  }),
)

/** Reports the columns of periods. The returned query has their starts, unless settings say no. */
export async function withPeriods(
  query: string,
  { columns, groups }: ParquetSurvey,
  { connection, settings }: ReadContext,
): Promise<{ readonly query: string; readonly notices: readonly TableNotice[] }> {
  const numbers = columns.filter(
    ({ name, type }) => type === 'BIGINT' && configuredType(name, settings) === null,
  )
  // One file of each schema shows whether there are periods. A conversion needs all files.
  const firsts = groups.flatMap(({ files }) => files.slice(0, 1))
  const hasPeriods = numbers.length > 0 && (await periodsOf(connection, firsts)).length > 0
  const all = groups.flatMap(({ files }) => files)
  const periods = hasPeriods ? await periodsOf(connection, all) : []
  const keepsNumbers =
    settings.convertText === false ||
    (settings.convertText === undefined && settings.accept?.includes('periods-as-numbers') === true)
  const starts: string[] = []
  const notices = numbers.flatMap(({ name }): TableNotice[] => {
    const isSame = (other = ''): boolean => other.toLowerCase() === name.toLowerCase()
    const types = periods.flatMap(([column, type = '']) => (isSame(column) ? [type] : []))
    if (types.length === 0) return []
    const about = { file: null, line: null, column: name }
    const found = `Column ${name} has the pandas type ${[...new Set(types)].sort().join(' or ')}`
    const doubt = (rest: string, nextStep: string): TableNotice[] => {
      const message = `${found}, and its numbers count periods since 1970.${rest}`
      return [{ ...about, kind: 'periods-as-numbers', message, nextStep, isDoubt: !keepsNumbers }]
    }
    if (keepsNumbers)
      return doubt('', 'Set convertText: true for the table to read the start of each period.')
    const holders = groups.flatMap(({ shapes, files }) =>
      shapes.some((shape) => isSame(shape.name)) ? files : [],
    )
    const [start = null, ...others] = new Set(
      types.map((type) => startOf(sqlIdentifier(name), type)),
    )
    if (start === null || others.length > 0 || types.length !== holders.length)
      return doubt(
        ' Its files do not share one known frequency.',
        'Write the column again after to_timestamp().',
      )
    starts.push(`${start} AS ${sqlIdentifier(name)}`)
    const message = `${found}. Each period was read as its start.`
    return [{ ...about, kind: 'converted-text', message, nextStep: null }]
  })
  return {
    query: starts.length === 0 ? query : `SELECT * REPLACE (${starts.join(', ')}) FROM (${query})`,
    notices,
  }
}

/** Returns the name and the pandas type of each column of periods, once for each file. */
async function periodsOf(
  connection: duckdb.Connection,
  files: readonly SourceFile[],
): Promise<string[][]> {
  const sql = `SELECT coalesce(field->>'field_name', field->>'name'), field->>'numpy_type' AS type
    FROM (SELECT unnest(TRY(json_extract(decode(value), '$.columns[*]'))) AS field
      FROM parquet_kv_metadata(${pathList(files)}) WHERE key = 'pandas')
    WHERE starts_with(type, 'period[')`
  return await strings(await duckdb.query(connection, sql))
}

/** Returns the start of a period in SQL, or null for an unknown frequency. */
function startOf(cell: string, type: string): string | null {
  const [, unit = '', end] = /^period\[\d*([A-Za-z]+)(?:-([A-Z]{3}))?\]$/.exec(type) ?? []
  // Some writers store a missing period as the least integer.
  const count = `nullif(${cell}, -9223372036854775808)`
  const after = (step: string, steps: string): string =>
    `CAST(DATE '1970-01-01' + to_${step}(CAST(${steps} AS INTEGER)) AS DATE)`
  const shift = 11 - MONTHS.indexOf(end ?? 'DEC')
  if (unit === 'Y' || unit === 'A') return after('months', `${count} * 12 - ${shift}`)
  if (unit === 'Q') return after('months', `${count} * 3 - ${shift}`)
  if (unit === 'M') return after('months', count)
  if (unit === 'W') return after('days', `${count} * 7 - ${10 - WEEKDAYS.indexOf(end ?? 'SUN')}`)
  if (unit === 'B') return after('days', `${count} + 2 * floor((${count} + 3) / 5.0)`)
  if (unit === 'D') return after('days', count)
  if (unit === 'ns' || unit === 'N') return `make_timestamp_ns(${count})`
  const length = MICROSECONDS.get(unit)
  return length === undefined ? null : `make_timestamp(${count} * ${length})`
}
