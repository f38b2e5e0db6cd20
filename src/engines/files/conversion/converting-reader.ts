/**
 * Converts or refuses the columns that a reader has left as text, so that all kinds of files follow
 * one rule. Added rows go through a temporary table, and are kept if no column changes its type.
 */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { runStatement } from '../../duckdb/raw-database.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { joinRanges, type RowRange } from '../row-ranges.ts'
import type { ReadContext, Reader, ReadTable, SourceFile, UpdatedTable } from '../types.ts'
import { isRefusal } from '../verdicts.ts'
import { type ColumnCounts, noCounts } from './column-conversion.ts'
import { type ColumnVerdict, judgeColumn } from './column-verdict.ts'
import { convertedRows, countColumn, mayHoldValues, SAMPLE_ROWS } from './convert-text.ts'
import { strayRowNotices, withCenturies } from './whole-table.ts'

/** The columns and notices as the reader has made them, and the counts of the judged columns. */
interface Conversion extends Pick<ReadTable, 'columns' | 'notices'> {
  readonly counts: ReadonlyArray<readonly [string, ColumnCounts]>
  readonly files: number
}

type Counts = ReadonlyMap<string, ColumnCounts>
type Verdicts = ReadonlyMap<string, ColumnVerdict>

/** It goes with the connection of the read. */
const ADDED = 'temp.main."added.rows"'
/** The kinds of notices that explain why a column is text. */
const ABOUT_TEXT = /-text$|^(?:ambiguous|mixed)-|^types-differ$/

export function converting({ read, append, update }: Reader): Reader {
  return {
    read: async (files, context) => {
      const table = await read(files, context)
      const names = await mayHoldValues(textColumns(table, files, context), context.target, context)
      const counts = new Map(names.map((name) => [name, noCounts()]))
      const verdicts = await judge(table, counts, files, context)
      const rows = convertedRows(table.columns, verdicts, context)
      if ([...verdicts.values()].some(({ converted }) => converted !== undefined))
        await runStatement(
          context.connection,
          `CREATE OR REPLACE TABLE ${context.target} AS ${rows}`,
        )
      return await finish(table, counts, verdicts, files, context)
    },
    append:
      append &&
      (async (file, before, context) => {
        const added = await extend([file], 1, before, context, async (...rest) => {
          const table = await append(file, ...rest)
          return table && { read: table, ranges: [{ start: 0, rows: table.rows }] }
        })
        return added?.read ?? null
      }),
    ...(update && {
      update: (files, unchanged, before, context) =>
        extend(files, unchanged.size, before, context, (...rest) =>
          update(files, unchanged, ...rest),
        ),
    }),
  }
}

/** @param kept the number of files whose rows stay */
async function extend(
  files: readonly SourceFile[],
  kept: number,
  before: ReadTable,
  context: ReadContext,
  add: (before: ReadTable, context: ReadContext) => Promise<UpdatedTable | null>,
): Promise<UpdatedTable | null> {
  const { connection, target } = context
  const { columns, notices, ...old } = JSON.parse(before.conversion ?? '') as Conversion
  // Counts cannot forget the cells of a file that is gone.
  const hasValues = old.counts.some(([, { rows }]) => rows.misfits < rows.all)
  if (kept < old.files && hasValues) return null
  const definitions = columns.map(({ name, type }) => `${sqlIdentifier(name)} ${type}`)
  await runStatement(
    connection,
    `CREATE OR REPLACE TEMP TABLE ${ADDED} (${definitions.join(', ')})`,
  )
  const staging = { ...context, target: ADDED }
  const added = await add({ ...before, columns, notices }, staging)
  if (added === null) return null
  const counts = new Map(old.counts)
  const verdicts = await judge(added.read, counts, files, staging)
  const typeOf = (name: string, type: string): string => verdicts.get(name)?.converted?.type ?? type
  if (columns.some(({ name, type }, at) => typeOf(name, type) !== before.columns[at]?.type))
    return null
  await runStatement(
    connection,
    `INSERT INTO ${target} ${convertedRows(columns, verdicts, staging)}`,
  )
  // A full read would look at the first rows, which may have changed.
  const texts = textColumns(before, files, context)
  const names = await mayHoldValues(texts, firstRows(target, added.ranges), context)
  if (names.some((name) => !counts.has(name))) return null
  for (const name of texts.filter((one) => !names.includes(one))) {
    counts.delete(name)
    verdicts.delete(name)
  }
  return { ...added, read: await finish(added.read, counts, verdicts, files, context) }
}

function firstRows(target: string, ranges: readonly RowRange[]): string {
  let left = SAMPLE_ROWS
  const parts = joinRanges(ranges).flatMap(({ start, rows }) => {
    const taken = Math.min(rows, left)
    left -= taken
    return taken === 0 ? [] : `(FROM ${target} LIMIT ${taken} OFFSET ${start})`
  })
  return parts.length === 0 ? `(FROM ${target} LIMIT 0)` : `(${parts.join(' UNION ALL ')})`
}

/** Returns the text columns that no setting or folder accounts for. */
function textColumns(
  { columns }: ReadTable,
  files: readonly SourceFile[],
  { settings }: ReadContext,
): string[] {
  if (settings.convertText === false) return []
  const partitions = new Set(files.flatMap((file) => Object.keys(file.partitions)))
  return columns
    .filter(({ name, type }) => type === 'VARCHAR' && !partitions.has(name))
    .flatMap(({ name }) => (configuredType(name, settings) === null ? name : []))
}

/** Adds the rows of the context's table to the counts, and judges their columns. */
async function judge(
  { columns, notices }: ReadTable,
  counted: Counts,
  files: readonly SourceFile[],
  context: ReadContext,
): Promise<Map<string, ColumnVerdict>> {
  const verdicts = new Map<string, ColumnVerdict>()
  for (const [at, { name }] of columns.entries()) {
    const counts = counted.get(name)
    if (counts === undefined) continue
    await countColumn(counts, at, name, context)
    const isMixed = notices.some(({ column, kind }) => column === name && kind === 'stray-text')
    const column = { name, counts, isMixed, hasSeveralFiles: files.length > 1 }
    verdicts.set(name, judgeColumn(column, context.settings))
  }
  return verdicts
}

async function finish(
  table: ReadTable,
  counts: Counts,
  verdicts: Verdicts,
  files: readonly SourceFile[],
  context: ReadContext,
): Promise<ReadTable> {
  const columns = table.columns.map(({ name, type }) => ({
    name,
    type: verdicts.get(name)?.converted?.type ?? type,
  }))
  const texts = new Set(textColumns(table, files, context))
  const kept = table.notices.filter(({ column, kind }) =>
    verdicts.get(column ?? '')?.converted === undefined
      ? !(kind === 'stray-text' && texts.has(column ?? ''))
      : !ABOUT_TEXT.test(kind),
  )
  // The reader's own doubt about a column says more exactly why it is text.
  const explained = new Set(
    kept.flatMap((one) => (isRefusal(one) && ABOUT_TEXT.test(one.kind) ? [one.column] : [])),
  )
  const found = [...verdicts].flatMap(([name, { notices }]) => (explained.has(name) ? [] : notices))
  const strays = new Map(
    found.flatMap(({ kind, column }) =>
      kind === 'stray-text' && column !== null ? [[column, counts.get(column)?.misfits ?? []]] : [],
    ),
  )
  const notices = [...(await strayRowNotices(columns, strays, context)), ...kept, ...found]
  const conversion: Conversion = {
    columns: table.columns,
    notices: table.notices,
    counts: [...counts],
    files: files.length,
  }
  return {
    ...table,
    columns,
    notices: await withCenturies(notices, columns, context),
    conversion: JSON.stringify(conversion),
  }
}
