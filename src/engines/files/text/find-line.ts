import { createReadStream } from 'node:fs'
import type { TextSource } from './text-source.ts'
import { RecordSplitter } from './text-records.ts'

/** The line of the first row that has this cell in a column; null if it is not in the file. */
export async function findLine(
  path: string,
  { layout, encoding }: Pick<TextSource, 'layout' | 'encoding'>,
  column: number,
  cell: string,
): Promise<number | null> {
  const decoder = new TextDecoder(encoding)
  const splitter = new RecordSplitter(layout.dialect, layout.names.length)
  const find = (text: string, isLast: boolean): number | undefined =>
    splitter
      .push(text, isLast)
      .find(({ cells, line }) => line > (layout.skipLines ?? 0) && cells[column]?.trim() === cell)
      ?.line
  for await (const bytes of createReadStream(path)) {
    const line = find(decoder.decode(bytes as Buffer, { stream: true }), false)
    if (line !== undefined) return line
  }
  return find('', true) ?? null
}
