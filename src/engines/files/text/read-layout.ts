/** Reads as much of a text file as its layout depends on. */
import type { TableSettings } from '../../file-tables.ts'
import { findLayout, isTsvName, type TextLayout } from './layout.ts'
import { TabSurvey } from './tab-survey.ts'
import { readChunks, readHead, type TextBytes } from './text-bytes.ts'
import type { TextSurvey } from './text-survey.ts'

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
  const isBare = survey.isPlain === true && census?.hasQuotes === false && !census.hasBackslashes
  if (head.isWhole || layout.dialect.delimiter !== '\t' || isBare)
    return { layout, isLayoutFinal: !head.isWhole }
  const tabs = new TabSurvey(settings)
  const range = { encoding, start: 0, end, isStrict: false }
  for await (const { text, isLast } of readChunks(bytes, range, signal)) tabs.push(text, isLast)
  return { layout: findLayout({ ...start, tabs: tabs.quoting }, settings), isLayoutFinal: true }
}
