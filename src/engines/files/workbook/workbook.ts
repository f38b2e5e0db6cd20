/** Reads Excel workbooks by the types of their cells, one table per sheet. */
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import { interruptible } from '../../duckdb/connections/interruptible.ts'
import type { TableNotice } from '../../file-tables.ts'
import { fileError } from '../file-error.ts'
import type { ReadFiles, SourceFile } from '../types.ts'
import { Book, type Sheet } from './book.ts'
import { createSheetTable } from './sheet-table.ts'
import { type StagedSheet, stageSheet } from './staged-sheet.ts'

/** Share of the time that parsing takes. */
const PARSING_SHARE = 0.9

/**
 * The names of the sheets that are visible and have cells, in their order.
 * @throws MeshError ERR_TABLE_FILE, also when there is none
 */
export function listSheets({ path, name }: SourceFile): Promise<readonly string[]> {
  return parsing(name, async () => {
    const sheets = await filledSheets(await Book.open(path, name), name)
    return sheets.map((sheet) => sheet.name)
  })
}

async function filledSheets(book: Book, file: string): Promise<readonly [Sheet, ...Sheet[]]> {
  const filled: Sheet[] = []
  for (const sheet of book.sheets)
    if (!sheet.isHidden && (await book.hasCells(sheet))) filled.push(sheet)
  const [first, ...others] = filled
  if (first !== undefined) return [first, ...others]
  const hidden = book.sheets.find(({ isHidden }) => isHidden)
  throw hidden === undefined
    ? fileError({ file }, 'all its sheets are empty.', 'Take it out of the folder.')
    : fileError(
        { file },
        'its only sheets with cells are hidden.',
        `Unhide the sheet ${hidden.name} in Excel.`,
      )
}

/** Reads one sheet of each workbook, the first with cells unless `sheet` names another. */
export const readWorkbooks: ReadFiles = async (files, context) => {
  const notices: TableNotice[] = []
  const sheets: StagedSheet[] = []
  for (const [index, file] of files.entries()) {
    const staged = await parsing(file.name, async () => {
      const book = await Book.open(file.path, file.name)
      const [sheet, ...others] =
        file.sheet === undefined ? await filledSheets(book, file.name) : [namedSheet(book, file)]
      notices.push(...sheetsPassedOver(file.name, sheet, others, book))
      const path = join(context.scratchDir, `${index}-sheet.jsonl`)
      return await stageSheet(
        (onMerged) => book.rows(sheet, onMerged),
        `${file.name}, sheet ${sheet.name}`,
        path,
        context,
      )
    })
    sheets.push(staged)
    context.onProgress((PARSING_SHARE * sheets.length) / files.length)
  }
  const table = await interruptible(context.connection, context.signal, () =>
    createSheetTable(files, sheets, context),
  )
  return { ...table, encodings: [], notices: [...notices, ...table.notices], resume: null }
}

function namedSheet({ sheets }: Book, { name: file, sheet: name }: SourceFile): Sheet {
  const sheet = sheets.find((sheet) => sheet.name === name)
  if (sheet !== undefined) return sheet
  const names = sheets.map((sheet) => sheet.name).join(', ')
  throw fileError({ file }, `it has no sheet ${name}.`, `Choose one of: ${names}.`)
}

/** Turns errors about the content of a workbook into those of its table. */
async function parsing<T>(file: string, parse: () => Promise<T>): Promise<T> {
  try {
    return await parse()
  } catch (error) {
    const { name, message, syscall } = error as NodeJS.ErrnoException
    if (error instanceof MeshError || syscall !== undefined || name === 'AbortError') throw error
    throw fileError(
      { file },
      `the workbook cannot be read (${message}).`,
      'Open it in Excel and save it again, or save the sheet as CSV.',
      error,
    )
  }
}

function sheetsPassedOver(
  file: string,
  sheet: Sheet,
  others: readonly Sheet[],
  { sheets }: Book,
): TableNotice[] {
  const place = { file, line: null, column: null }
  const names = (some: readonly Sheet[]): string => some.map(({ name }) => name).join(', ')
  const hidden = sheets.filter((other) => other.isHidden && other !== sheet)
  const notices: TableNotice[] = []
  if (others.length > 0)
    notices.push({
      ...place,
      kind: 'other-sheets',
      message: `The table has the sheet ${sheet.name} only, not ${names(others)}.`,
      nextStep: 'Save the other sheets as files of their own to query them.',
    })
  if (hidden.length > 0)
    notices.push({
      ...place,
      kind: 'hidden-sheets',
      message: `Hidden sheets are no tables: ${names(hidden)}.`,
      nextStep: 'Unhide them in Excel to query them.',
    })
  return notices
}
