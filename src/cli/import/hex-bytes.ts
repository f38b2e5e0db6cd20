/**
 * Bytes have two spellings in text. PostgreSQL and `rdb` write `\x00ff`, with one `\x` before all
 * digits. DuckDB writes `\x00\xFF`, and its cast takes the `ff` of the first form for two letters.
 */
import type { TableColumn, TableSettings } from '../../engines/file-tables.ts'
import { isSameName } from '../../engines/files/columns/partition-columns.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import type { SourceTable } from './source-table.ts'

const HEX_BYTES = String.raw`\\x([0-9a-f]{2})*`
const WHOLE_CELL = `(${HEX_BYTES})?`
const CELL_OR_ITEM = String.raw`(^|\W)\\x([0-9a-fA-F]{2}){2,}($|[^\w\\])`

/** In a new table, texts of the first form become a BLOB, unless their column's type is set. */
export async function withByteColumns(
  source: SourceTable,
  { types = {} }: TableSettings,
): Promise<SourceTable> {
  const texts = source.columns.filter(
    ({ name, type }) =>
      type === 'VARCHAR' && !Object.keys(types).some((set) => isSameName(set, name)),
  )
  if (texts.length === 0) return source
  const tests = texts.map(
    ({ name }) => `bool_and(regexp_full_match(${sqlIdentifier(name)}, '${HEX_BYTES}'))`,
  )
  let names: string[] = []
  for await (const found of source.query(`SELECT ${tests.join(', ')} FROM ${source.name}`))
    names = texts.filter((_, at) => found.value(0, at) === true).map(({ name }) => name)
  const notices = names.map((column) => ({
    kind: 'converted',
    message: String.raw`Column ${column} has only values such as \x00ff, and became a BLOB.`,
    nextStep: `To keep them as text, set the type of ${column} to VARCHAR.`,
    table: null,
    file: null,
    line: null,
    column,
  }))
  return await withHexBytes(
    { ...source, notices: [...source.notices, ...notices] },
    names.map((name) => ({ name, type: 'BLOB' })),
  )
}

/** Decodes the texts for a BLOB column if all have the first form, and doubts them if some do. */
export async function withHexBytes(
  source: SourceTable,
  existing: readonly TableColumn[],
  { accept = [] }: TableSettings = {},
): Promise<SourceTable> {
  const [columns, doubts] = [[...source.columns], [...source.doubts]]
  let table = source.name
  for (const [at, { name, type }] of source.columns.entries()) {
    const targetType = existing.find((column) => isSameName(column.name, name))?.type ?? ''
    if (!/\bBLOB\b/.test(targetType) || /\bBLOB\b/.test(type)) continue
    const cell = sqlIdentifier(name)
    const survey = `SELECT bool_and(regexp_full_match(${cell}::VARCHAR, '${WHOLE_CELL}')),
      bool_or(regexp_matches(${cell}::VARCHAR, '${CELL_OR_ITEM}')) FROM ${source.name}`
    for await (const found of source.query(survey))
      if (type === 'VARCHAR' && targetType === 'BLOB' && found.value(0, 0) === true) {
        table = `(SELECT * REPLACE (unhex(substr(${cell}, 3)) AS ${cell}) FROM ${table})`
        columns[at] = { name, type: targetType }
      } else if (found.value(0, 1) === true && !accept.includes('ambiguous-bytes'))
        doubts.push({
          kind: 'ambiguous-bytes',
          message: String.raw`Column ${name} has values such as \x00ff, which may be two bytes, or one byte and then letters.`,
          nextStep: String.raw`If all digits are bytes, write \x before each pair, or import the file exactly as rdb db:query prints it. Otherwise give --accept ambiguous-bytes.`,
          table: null,
          file: null,
          line: null,
          column: name,
        })
  }
  return { ...source, name: table, columns, doubts }
}
