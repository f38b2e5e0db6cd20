/** The bytes of a text file, and the ways to read them as characters. */
import type { FileHandle } from 'node:fs/promises'
import { LINE_END } from './text-records.ts'
import { createDecoder } from '../../../base/files/text-encoding.ts'

export interface TextBytes {
  readonly size: number
  /** Returns fewer bytes at the end. They may change with the next call. */
  readonly read: (start: number, length: number) => Promise<Buffer>
}

export interface TextRange {
  readonly encoding: string
  readonly start: number
  readonly end: number
  /** Whether bytes that the encoding does not have are errors. */
  readonly isStrict: boolean
}

export interface TextChunk {
  readonly text: string
  readonly isLast: boolean
}

const CHUNK_BYTES = 2 ** 20
const HEAD_BYTES = 2 ** 16
const HEAD_BYTES_MAX = 2 ** 25
/** Texts with long lines have a longer head. */
const HEAD_LINES_MIN = 10

export function bytesOfFile(file: FileHandle, size: number): TextBytes {
  let buffer = Buffer.alloc(0)
  return {
    size,
    read: async (start, length) => {
      if (buffer.length < length) buffer = Buffer.allocUnsafe(length)
      const { bytesRead } = await file.read(buffer, 0, length, start)
      return buffer.subarray(0, bytesRead)
    },
  }
}

/** @throws TypeError for invalid bytes in a strict range */
export async function* readChunks(
  { read }: TextBytes,
  { encoding, start, end, isStrict }: TextRange,
  signal: AbortSignal,
): AsyncGenerator<TextChunk> {
  const decoder = createDecoder(encoding, { fatal: isStrict, ignoreBOM: start > 0 })
  for (let position = start, isLast = false; !isLast;) {
    signal.throwIfAborted()
    const bytes = await read(position, Math.min(CHUNK_BYTES, end - position))
    position += bytes.length
    isLast = bytes.length === 0 || position === end
    yield { text: decoder.decode(bytes, { stream: !isLast }), isLast }
  }
}

/** Reads the start of a text of `end` bytes, to find its dialect, header and formats. */
export async function readHead(
  { read }: TextBytes,
  encoding: string,
  end: number,
): Promise<{ readonly text: string; readonly isWhole: boolean }> {
  for (let length = HEAD_BYTES; ; length *= 4) {
    const isWhole = length >= end
    const bytes = await read(0, Math.min(length, end))
    const text = createDecoder(encoding).decode(bytes, { stream: !isWhole })
    const hasLines = text.split(LINE_END, HEAD_LINES_MIN + 1).length > HEAD_LINES_MIN
    // After one long line, a longer head may have millions of short ones.
    const cut = length > HEAD_BYTES && hasLines ? endOfLines(text) + HEAD_BYTES : Infinity
    if (cut < text.length) return { text: text.slice(0, cut), isWhole: false }
    if (isWhole || hasLines || length >= HEAD_BYTES_MAX) return { text, isWhole }
  }
}

/** An offset just beyond the lines that a head must have. */
function endOfLines(text: string): number {
  return text.split(LINE_END, HEAD_LINES_MIN).reduce((sum, { length }) => sum + length + 2, 0)
}

/** Reads the last whole lines of a text in UTF-8 that is longer than its head. */
export async function readTail({ read, size }: TextBytes): Promise<string> {
  for (let length = HEAD_BYTES / 4; ; length *= 4) {
    const start = Math.max(0, size - length)
    const text = (await read(start, size - start)).toString()
    const lines = text.slice(text.indexOf('\n') + 1)
    if (start === 0 || lines.split('\n', 3).length === 3 || length >= HEAD_BYTES_MAX) return lines
  }
}

/** The size of a text without a last line that has no line end yet. */
export async function wholeLinesBytes({ read, size }: TextBytes): Promise<number> {
  const start = Math.max(0, size - HEAD_BYTES)
  const tail = await read(start, size - start)
  const lineEnd = tail.lastIndexOf('\n')
  // In UTF-16 and UTF-32, a line end has more bytes than one.
  return lineEnd === -1 || tail.includes(0) ? size : start + lineEnd + 1
}
