/** Opens small, regular text files as one source, by writing their rows into one text. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { TableSettings } from '../../file-tables.ts'
import { withOpenFiles } from '../columns/open-files.ts'
import { FILE_COLUMN } from '../columns/partition-types.ts'
import type { ReadContext, SourceFile } from '../types.ts'
import { cellNames } from './csv-reader.ts'
import { SMALL_BYTES_MAX } from './text-batches.ts'
import { readTextCells, type TextCells } from './text-cells.ts'
import { openTextSource, type TextSource } from './text-source.ts'
import { allowsDecimalCommas } from './text-records.ts'
import { encodingOf } from '../file-encoding.ts'
import { createDecoder } from '../../../base/files/text-encoding.ts'

/** A source of one file, or of several. Then its first column has the position of a row's file. */
export interface OpenFiles {
  readonly files: readonly SourceFile[]
  readonly source: TextSource
  /** The columns and the number of rows of each of several files. */
  readonly merged?: ReadonlyArray<{ readonly names: readonly string[]; readonly rows: number }>
}

interface RegularFile extends Pick<TextCells, 'rows' | 'emptyTexts'> {
  readonly file: SourceFile
  readonly encoding: string
  /** A semicolon stands for the delimiters that allow decimal commas. */
  readonly delimiter: ',' | ';'
  /** Null for a column without a name and values. */
  readonly names: ReadonlyArray<string | null>
}

const MERGED_SETTINGS: TableSettings = {
  encoding: 'utf-8',
  quote: '"',
  escape: 'none',
  header: true,
  skip: 0,
  footer: 0,
  rowNames: false,
}
const UNPACKED_BYTES_MAX = 16 * SMALL_BYTES_MAX

/** Opens the files of a batch in their order: runs of regular files together, the others alone. */
export async function openBatch(
  files: readonly SourceFile[],
  context: ReadContext,
  isGrowing: boolean,
): Promise<OpenFiles[]> {
  const opened: OpenFiles[] = []
  const openAlone = async (file: SourceFile): Promise<void> => {
    opened.push({ files: [file], source: await openTextSource(file, context, isGrowing) })
  }
  let run: RegularFile[] = []
  const endRun = async (): Promise<void> => {
    const source = run.length > 1 ? await openMerged(run, context) : null
    const merged = run.map(({ names, rows }) => ({
      names: names.filter((name) => name !== null),
      rows: rows.length,
    }))
    if (source !== null) opened.push({ files: run.map(({ file }) => file), source, merged })
    else for (const { file } of run) await openAlone(file)
    run = []
  }
  for (const file of files) {
    const regular = files.length > 1 ? regularFile(file, context.settings, isGrowing) : null
    if (regular?.delimiter !== run[0]?.delimiter) await endRun()
    if (regular === null) await openAlone(file)
    else run.push(regular)
  }
  await endRun()
  return opened
}

/** Returns null for a file that raises a notice. */
function regularFile(
  file: SourceFile,
  settings: TableSettings,
  isGrowing: boolean,
): RegularFile | null {
  const decoded = decode(file, settings)
  if (decoded === null) return null
  const { text, encoding } = decoded
  if (text.includes('\0') || (isGrowing && !text.endsWith('\n'))) return null
  const { layout, names, rows, emptyTexts, lines } = readTextCells(text, file.name, settings)
  if (!lines.isEmpty) return null
  const { dialect, header } = layout
  const isUnused = (index: number): boolean =>
    (header !== null || rows.length === 0) &&
    (header?.[index] ?? '').trim() === '' &&
    rows.every((cells) => (cells[index] ?? '').trim() === '')
  return {
    file,
    encoding,
    delimiter: allowsDecimalCommas(dialect) ? ';' : ',',
    names: names.map((name, index) => (isUnused(index) ? null : name)),
    rows,
    emptyTexts,
  }
}

/** Reads without promises, which would cost ten times as much as a small file does. */
function decode(
  { path, name }: SourceFile,
  settings: TableSettings,
): { text: string; encoding: string } | null {
  try {
    const bytes = readFileSync(path)
    const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b
    const plain = isGzip ? gunzipSync(bytes, { maxOutputLength: UNPACKED_BYTES_MAX }) : bytes
    const decoder = createDecoder(encodingOf(plain, name, settings), { fatal: true })
    return { text: decoder.decode(plain), encoding: decoder.encoding }
  } catch {
    return null // Opening the file alone reports what is wrong.
  }
}

/** Returns null when a line raises a notice, which must name the line of the original file. */
async function openMerged(
  run: readonly RegularFile[],
  context: ReadContext,
): Promise<TextSource | null> {
  const [{ delimiter, encoding, file: first }] = run as [RegularFile]
  const header = [FILE_COLUMN]
  const positions = new Map<string, number>()
  for (const name of run.flatMap(({ names }) => names))
    if (name !== null && !positions.has(name.toLowerCase()))
      positions.set(name.toLowerCase(), header.push(name) - 1)
  // Empty files add no column, but a table needs one.
  if (header.length === 1) return null
  const lines = [header.map(quoted).join(delimiter)]
  run.forEach(({ names, rows, emptyTexts }, number) => {
    const targets = names.map((name) => (name === null ? name : positions.get(name.toLowerCase())))
    for (const cells of rows) {
      const line = header.map((_, position) => (position === 0 ? String(number) : ''))
      cells.forEach((cell, index) => {
        const target = targets[index] ?? null
        if (target === null || cell === null || (cell === '' && !emptyTexts.has(index))) return
        line[target] = /^$|[",;\r\n]/.test(cell) ? quoted(cell) : cell
      })
      lines.push(line.join(delimiter))
    }
  })
  const path = join(context.scratchDir, `${randomUUID()}.csv`)
  await writeFile(path, `${lines.join('\n')}\n`, { mode: 0o600 })
  const name = `${first.name} to ${run.at(-1)?.file.name}`
  const settings = { ...context.settings, ...MERGED_SETTINGS, delimiter }
  const merged = { path, name, partitions: {} }
  const source = await openTextSource(merged, { ...context, settings }, false)
  const { dialect, names } = source.layout
  const isAsWritten =
    dialect.escape === '"' && names.length === header.length && source.notices.length === 0
  if (!isAsWritten) return null
  const cells = cellNames(names.length)
  const evidence = await withOpenFiles(context.connection, source.sql, 'c0', cells, source.evidence)
  return { ...source, evidence, encoding, end: null }
}

function quoted(cell: string): string {
  return `"${cell.replaceAll('"', '""')}"`
}
