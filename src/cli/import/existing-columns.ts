/**
 * Reads files for the columns of an existing table. The readers turn each cell into a value that
 * keeps all it says, and `exact-casts.ts` refuses a value that its column would change.
 */
import { MeshError } from '../../base/errors.ts'
import type { TableColumn, TableSettings } from '../../engines/file-tables.ts'
import { isSameName } from '../../engines/files/columns/partition-columns.ts'
import { typeFamily } from '../../engines/files/columns/type-cuts.ts'
import { configuredType } from '../../engines/files/columns/typed-columns.ts'
import type { TableFormat } from '../../engines/files/tables/table-files.ts'
import type { QueryWarning } from '../../query-protocol/core/warnings.ts'
import { NESTED_TYPE } from '../../sql/exact-text.ts'
import type { LoadedColumn } from './exact-casts.ts'
import type { SourceFiles } from './source-files.ts'
import { openSourceTable, type SourceTable } from './source-table.ts'

const CORRECT = 'Correct the value, or change the type of the column with ALTER TABLE.'
const SET_DATE_FORMAT = 'Give --date-format, such as %d/%m/%Y or %m/%d/%y.'

/**
 * Reads the files a second time if the cells alone do not show what a column holds.
 * @param existing empty for a new table
 * @throws MeshError ERR_TABLE_FILE, ERR_DATABASE_PATH, ERR_QUERY_CANCELLED
 */
export async function openForColumns(
  files: SourceFiles,
  settings: TableSettings,
  existing: readonly TableColumn[],
  signal: AbortSignal,
): Promise<SourceTable> {
  const { format } = files.table
  if (format === 'parquet' || format === 'delta')
    return await openSourceTable(files, settings, signal)
  const isUnset = (name: string): boolean => configuredType(name, settings) === null
  // A column of numbers says that 1.1 and 1.10 are no versions.
  const isSettled = ({ kind, column }: QueryWarning): boolean =>
    kind === 'merged-values' && existing.some(({ name }) => isSameName(name, column ?? ''))
  const open = async (columns: readonly TableColumn[]): Promise<SourceTable> => {
    const added = Object.fromEntries(columns.map(({ name, type }) => [name, type]))
    const types = { ...added, ...settings.types }
    const source = await openSourceTable(files, { ...settings, types }, signal)
    const notices = source.notices.filter(
      ({ kind, column }) => kind !== 'unknown-column' || !isUnset(column ?? ''),
    )
    const doubts = source.doubts.filter((doubt) => !isSettled(doubt))
    const settled = source.doubts.filter(isSettled).map((doubt) => ({ ...doubt, nextStep: null }))
    return { ...source, doubts, notices: [...notices, ...settled] }
  }
  const targets = existing.filter(({ name }) => isUnset(name))
  const texts = targets.flatMap(({ name, type }) => {
    if ((type === 'JSON' || type === 'VARCHAR[]') && format === 'json') return { name, type }
    return takesText(type, format) ? { name, type: 'VARCHAR' } : []
  })
  const first = await open(texts)
  const targetTypes = new Map(targets.map(({ name, type }) => [name.toLowerCase(), type]))
  const unread = first.columns.flatMap((column): LoadedColumn[] => {
    const targetType = targetTypes.get(column.name.toLowerCase())
    if (targetType === undefined) return []
    const type = typeToRead({ ...column, targetType }, settings)
    return type === null ? [] : [{ name: column.name, type, targetType }]
  })
  if (unread.length === 0) return first
  await first.stop()
  const second = await open([...texts, ...unread]).catch((error: unknown) => {
    throw withTargetType(error, unread)
  })
  const [refusal] = unread.flatMap((column) => refusals(column, second))
  if (refusal === undefined)
    return { ...second, notices: [...second.notices, ...lostSpellings(first, unread)] }
  await second.stop()
  throw refusal
}

/** Whether cells must arrive as written, so that `1.50` does not become `1.5` on its way. */
function takesText(type: string, format: TableFormat): boolean {
  if (/^(?:VARCHAR|BLOB|BIT|UUID|ENUM\(.*\))$/s.test(type)) return true
  return type === 'JSON' && format === 'text'
}

/**
 * Returns null if the first reading serves. Otherwise the type is wider than that of the column, so
 * that the exact cast finds the row of a value that would be rounded or cut.
 */
function typeToRead({ type, targetType }: LoadedColumn, settings: TableSettings): string | null {
  const dates = (of: string): number => of.split(/\b(?:DATE|TIME(?! ZONE))/).length
  if (NESTED_TYPE.test(type)) return dates(type) > dates(targetType) ? 'JSON' : null
  // `2 days` would be the number 2.
  if (targetType === 'INTERVAL' && type !== 'VARCHAR' && type !== targetType) return targetType
  const family = typeFamily(targetType)
  // 20240131 is a number, unless the column says otherwise.
  const isDigitDate =
    family === 'date' && typeFamily(type) === 'number' && settings.dateFormat !== undefined
  if (type !== 'VARCHAR' && !isDigitDate) return null
  if (family === 'date') {
    if (targetType.endsWith('ZONE')) return 'TIMESTAMPTZ'
    return targetType === 'TIMESTAMP_NS' ? targetType : 'TIMESTAMP'
  }
  if (/^(?:BOOLEAN|U?HUGEINT|BIGNUM)$/.test(targetType)) return targetType
  if (family !== 'number') return null
  if (targetType === 'FLOAT' || targetType === 'DOUBLE') return 'DOUBLE'
  // An integer of 64 bits has up to 20 digits.
  const [, precision = '20', scale = '0'] = /\((\d+),(\d+)\)/.exec(targetType) ?? []
  return `DECIMAL(38,${38 - Number(precision) + Number(scale)})`
}

/** A served table may round as its settings say, because its files keep the truth. */
function refusals({ name, targetType }: LoadedColumn, source: SourceTable): MeshError[] {
  return [...source.doubts, ...source.notices].flatMap(({ kind, column }) => {
    const isGuess = kind === 'ambiguous-dates'
    if (column !== name || !(isGuess || kind === 'rounded-numbers' || kind === 'cut-times'))
      return []
    const message = isGuess
      ? `the dates of column ${name} may have the day or the month first`
      : `column ${name} has values that cannot be loaded as ${targetType} without a change`
    return new MeshError('ERR_TABLE_FILE', message, {
      nextStep: isGuess ? SET_DATE_FORMAT : CORRECT,
      details: { column: name, type: targetType },
    })
  })
}

/** The reader's error names a type and a setting that the user has not given. */
function withTargetType(error: unknown, columns: readonly LoadedColumn[]): unknown {
  if (!(error instanceof MeshError)) return error
  const named = error.details.column
  const column = columns.find(({ name, type }) =>
    named === undefined ? error.message.includes(type) : name === named,
  )
  if (column === undefined) return error
  const { type, targetType } = column
  return new MeshError(error.code, error.message.replace(type, targetType), {
    nextStep:
      typeFamily(type) === 'date' ? `Write all dates in one format. ${SET_DATE_FORMAT}` : CORRECT,
    details: { ...error.details, type: targetType },
    cause: error,
  })
}

/** Reports the columns that a served table keeps as text in order to lose nothing. */
function lostSpellings(first: SourceTable, columns: readonly LoadedColumn[]): QueryWarning[] {
  return [...first.doubts, ...first.notices].flatMap((notice) => {
    const column = columns.find(({ name }) => name === notice.column)
    if (column === undefined) return []
    const isCode = notice.kind === 'kept-as-text' && typeFamily(column.type) === 'number'
    if (!isCode && notice.kind !== 'mixed-zones') return []
    const change = isCode
      ? 'which keeps no leading zeros, plus signs or other spellings of its numbers'
      : 'although only some of its times have an offset: the others count as UTC'
    const message = `Column ${column.name} was converted to ${column.targetType}, ${change}.`
    return { ...notice, kind: 'converted', message, nextStep: null }
  })
}
