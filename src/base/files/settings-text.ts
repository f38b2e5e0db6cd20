/** The text of files with settings, passwords or tokens. */
import { isUtf8 } from 'node:buffer'
import type { ErrorCode } from '../error-codes.ts'
import { MeshError } from '../errors.ts'

/** Decodes UTF-8, and drops a byte-order mark. @throws MeshError with `code` for other bytes */
export function decodeSettings(bytes: Uint8Array, path: string, code: ErrorCode): string {
  const text = withLineFeeds(new TextDecoder().decode(bytes))
  // ASCII letters in UTF-16 or UTF-32 are valid UTF-8, with zeros between them.
  if (isUtf8(bytes) && !bytes.includes(0)) return text
  const line = text.slice(0, text.search(/[\0\ufffd]/)).split('\n').length
  throw new MeshError(code, `line ${line} of ${path} is not UTF-8 text`, {
    nextStep: 'Save the file as UTF-8.',
    details: { path, line },
  })
}

/** Makes a lone carriage return end its line. Otherwise a comment would hide the next lines. */
export function withLineFeeds(text: string): string {
  return text.replaceAll(/\r+\n?/g, (ends) =>
    ends.endsWith('\n') ? '\r\n' : '\n'.repeat(ends.length),
  )
}
