/** Reads the first and the last lines of a text. */
import type { FileHandle } from 'node:fs/promises'
import type { TextSurvey } from './text-survey.ts'

const HEAD_BYTES = 2 ** 16
const HEAD_BYTES_MAX = 2 ** 25
/** Texts with long lines have a longer head. */
const HEAD_LINES_MIN = 10
const TAIL_BYTES = 2 ** 14
const LINE_END = /\r\n|\n|\r/

export interface TextHead {
  readonly text: string
  /** Whether the head stays the same when the text grows. */
  readonly isFinal: boolean
}

/** Reads the start of the text in whole lines, to detect the dialect, header and formats. */
export async function readHead(
  file: FileHandle,
  { encoding, bytes }: Pick<TextSurvey, 'encoding' | 'bytes'>,
): Promise<TextHead> {
  for (let length = HEAD_BYTES; ; length *= 8) {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, 0)
    const text = new TextDecoder(encoding).decode(buffer.subarray(0, bytesRead), { stream: true })
    if (length >= bytes) return { text, isFinal: false }
    const end = Math.max(text.lastIndexOf('\n'), text.lastIndexOf('\r'))
    if (
      text.split(LINE_END, HEAD_LINES_MIN + 1).length > HEAD_LINES_MIN ||
      length >= HEAD_BYTES_MAX
    )
      return { text: text.slice(0, end + 1), isFinal: true }
  }
}

export interface TextTail {
  readonly text: string
  readonly firstLine: number
}

/** Reads the end of a plain text in whole lines, with the number of the first of them. */
export async function readTail(
  file: FileHandle,
  { bytes, census }: Pick<TextSurvey, 'bytes' | 'census'>,
): Promise<TextTail> {
  const start = Math.max(0, bytes - TAIL_BYTES)
  const { buffer, bytesRead } = await file.read(Buffer.alloc(TAIL_BYTES), 0, TAIL_BYTES, start)
  const text = buffer.toString('utf8', 0, bytesRead)
  if (start === 0) return { text, firstLine: 1 }
  const cut = LINE_END.exec(text)
  const whole = cut === null ? '' : text.slice(cut.index + cut[0].length)
  return { text: whole, firstLine: census.lineEnds - (whole.split(LINE_END).length - 1) + 1 }
}

/** Shortens the survey to leave out a last line that has no line end yet. */
export async function withWholeLines<T extends Pick<TextSurvey, 'bytes'>>(
  file: FileHandle,
  survey: T,
): Promise<T> {
  const start = Math.max(0, survey.bytes - HEAD_BYTES)
  const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, start)
  const lineEnd = buffer.subarray(0, bytesRead).lastIndexOf('\n')
  return lineEnd === -1 ? survey : { ...survey, bytes: start + lineEnd + 1 }
}
