/** Reads as much of a text file as its layout depends on. */
import type { TableSettings } from '../../file-tables.ts'
import { findLayout, isTsvName, type TextLayout } from './layout.ts'
import { TabSurvey } from './tab-survey.ts'
import { readChunks, readHead, type TextBytes } from './text-bytes.ts'
import type { TextSurvey } from './text-survey.ts'
import { fileError } from '../file-error.ts'
import { CELLS_MAX } from './text-records.ts'

const NAME_LENGTH_MAX = 2 ** 20

export interface FoundLayout {
  readonly layout: TextLayout
  /** Whether the layout stays the same when lines without quotes and backslashes are added. */
  readonly isLayoutFinal: boolean
}

export async function readLayout(
  bytes: TextBytes,
  name: string,
  survey: Pick<TextSurvey, 'encoding' | 'bytes'> & Partial<TextSurvey>,
  settings: TableSettings,
  signal: AbortSignal,
): Promise<FoundLayout> {
  const { encoding, bytes: end, census } = survey
  const head = await readHead(bytes, encoding, end)
  const start = { ...head, isTsv: isTsvName(name) }
  const layout = findLayout(start, settings)
  checkColumns(name, layout)
  const isBare = survey.isPlain === true && census?.hasQuotes === false && !census.hasBackslashes
  if (head.isWhole || layout.dialect.delimiter !== '\t' || isBare)
    return { layout, isLayoutFinal: !head.isWhole }
  const tabs = new TabSurvey(settings)
  const range = { encoding, start: 0, end, isStrict: false }
  for await (const { text, isLast } of readChunks(bytes, range, signal)) tabs.push(text, isLast)
  return { layout: findLayout({ ...start, tabs: tabs.quoting }, settings), isLayoutFinal: true }
}

/** Refuses the header that a text gets when its line ends are lost or its encoding is another. */
function checkColumns(file: string, { names }: TextLayout): void {
  const nextStep = 'Check that a line end follows each row, or set skip or header of the table.'
  if (names.length > CELLS_MAX)
    throw fileError({ file }, `the first line has more than ${CELLS_MAX} cells.`, nextStep)
  if (names.some(({ length }) => length > NAME_LENGTH_MAX))
    throw fileError({ file }, 'a name in the header has over a million characters.', nextStep)
  if (names.some((name) => name.includes('\0')))
    throw fileError(
      { file },
      'the header has a zero byte.',
      'Repair the line, or set encoding of the table, such as utf-16le or utf-32le.',
    )
}
