/** Reads Excel workbooks, one table per sheet. */
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { readXlsx, streamXlsxRows } from 'hucre/xlsx'
import { MeshError } from '../../../base/errors.ts'
import type { TableNotice } from '../../file-tables.ts'
import { fileError } from '../file-error.ts'
import { readTextFiles } from '../text/read-text.ts'
import { SheetCells } from './sheet-cells.ts'
import type { ReadFiles, SourceFile } from '../types.ts'
import { readWorkbookBytes } from './workbook-bytes.ts'

/** A few cells that share a long text can make a sheet far larger than its file. */
const SHEET_CHARACTERS_MAX = 2 ** 32
const CHUNK_CHARACTERS = 2 ** 20

/**
 * The names of the sheets that are visible and have cells, in their order.
 * @throws MeshError ERR_TABLE_FILE, also when there is none
 */
export async function listSheets({ path, name }: SourceFile): Promise<readonly string[]> {
  const bytes = await readWorkbookBytes(path, name)
  return await parsing(name, async () => {
    const hidden: string[] = []
    const visible: string[] = []
    await readXlsx(bytes, {
      sheets: (sheet) => {
        const isHidden = sheet.hidden === true || sheet.veryHidden === true
        ;(isHidden ? hidden : visible).push(sheet.name)
        return false
      },
    })
    const filled: string[] = []
    for (const sheet of visible) if (await hasCells(bytes, sheet)) filled.push(sheet)
    if (filled.length > 0) return filled
    throw fileError(
      { file: name },
      hidden.length > 0 ? 'its only sheets with cells are hidden.' : 'all its sheets are empty.',
      hidden.length > 0 ? `Unhide the sheet ${hidden[0]} in Excel.` : 'Take it out of the folder.',
    )
  })
}

async function hasCells(bytes: Uint8Array, sheet: string): Promise<boolean> {
  for await (const { values } of streamXlsxRows(bytes, { sheet }))
    if (values.some((value) => value !== null && value !== '')) return true
  return false
}

/**
 * Reads one sheet of each workbook, the first with cells unless `sheet` names another, into one
 * table. Finds the header and the types as in a text file.
 */
export const readWorkbooks: ReadFiles = async (files, context) => {
  const notices: TableNotice[] = []
  const texts: SourceFile[] = []
  for (const [index, file] of files.entries()) {
    const [first = '', ...others] = file.sheet === undefined ? await listSheets(file) : [file.sheet]
    if (others.length > 0) notices.push(otherSheets(file.name, first, others))
    const path = join(context.scratchDir, `${index}-sheet.csv`)
    const name = `${file.name}, sheet ${first}`
    notices.push(...cellNotices(name, await writeSheet(file, first, path, context.signal)))
    texts.push({ path, name, partitions: file.partitions })
  }
  // The cells are written with commas between them, in UTF-8.
  const settings = { ...context.settings, delimiter: ',', encoding: 'utf-8' }
  const table = await readTextFiles(texts, { ...context, settings })
  return { ...table, encodings: [], notices: [...notices, ...table.notices], resume: null }
}

async function writeSheet(
  { path: source, name }: SourceFile,
  sheet: string,
  path: string,
  signal: AbortSignal,
): Promise<SheetCells> {
  const bytes = await readWorkbookBytes(source, name)
  return await parsing(name, async () => {
    const cells = new SheetCells(new Set())
    await writeLines(bytes, sheet, cells, path, signal)
    const { mixedDates } = cells
    if (mixedDates.size === 0) return cells
    // All dates of a column need the same form to have one type.
    const again = new SheetCells(mixedDates)
    await writeLines(bytes, sheet, again, path, signal)
    return again
  })
}

/** Writes row 7 to line 7, unless the texts above have line ends. */
async function writeLines(
  bytes: Uint8Array,
  sheet: string,
  cells: SheetCells,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  const target = await open(path, 'w', 0o600)
  try {
    let text = ''
    let written = 0
    let line = 0
    for await (const { index, values } of streamXlsxRows(bytes, { sheet })) {
      text += '\n'.repeat(Math.max(0, index - line)) + cells.line(index, values) + '\n'
      line = index + 1
      if (text.length < CHUNK_CHARACTERS) continue
      signal.throwIfAborted()
      written += text.length
      if (written > SHEET_CHARACTERS_MAX) throw new RangeError('its texts are too long for a table')
      await target.appendFile(text)
      text = ''
    }
    await target.appendFile(text)
  } finally {
    await target.close()
  }
}

/** Turns errors about the content of a workbook into those of its table. */
async function parsing<T>(file: string, parse: () => Promise<T>): Promise<T> {
  try {
    return await parse()
  } catch (error) {
    if (error instanceof MeshError || (error as NodeJS.ErrnoException).code !== undefined)
      throw error
    throw fileError(
      { file },
      `the workbook cannot be read (${(error as Error).message}).`,
      'Open it in Excel and save it again, or save the sheet as CSV.',
      error,
    )
  }
}

function otherSheets(file: string, sheet: string, others: readonly string[]): TableNotice {
  return {
    kind: 'other-sheets',
    message: `The table has the sheet ${sheet} only, not ${others.join(', ')}.`,
    nextStep: 'Save the other sheets as files of their own to query them.',
    file,
    line: null,
    column: null,
  }
}

function cellNotices(file: string, { errors, errorCount, cutNumber }: SheetCells): TableNotice[] {
  const common = { file, line: null, column: null }
  const more = errorCount - errors.length
  return [
    ...(errorCount === 0
      ? []
      : [
          {
            ...common,
            kind: 'error-cells',
            message: `Formulas with an error are null in the table: ${errors.join(', ')}${more > 0 ? ` and ${more} more` : ''}.`,
            nextStep: 'Correct the formulas in Excel and save the workbook.',
          },
        ]),
    ...(cutNumber === null
      ? []
      : [
          {
            ...common,
            kind: 'cut-numbers',
            message: `Excel keeps 15 digits of a number, so that those in ${cutNumber} may have lost some.`,
            nextStep: 'Format the column as text in Excel, then enter or import the numbers again.',
          },
        ]),
  ]
}
