/** The data folder's configuration file may be UTF-16 or UTF-32, which 0.9.0 and older read. */
import { readFile, realpath, stat } from 'node:fs/promises'
import { ignoreMissing, writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { withLineFeeds } from '../../../base/files/settings-text.ts'
import { createDecoder, markedEncoding } from '../../../base/files/text-encoding.ts'

/** Without a byte order mark, YAML names the encoding by the zeros around the first character. */
const UNMARKED = [
  [/^000000/, 'utf-32be'],
  [/^..000000/, 'utf-32le'],
  [/^00/, 'utf-16be'],
  [/^..00/, 'utf-16le'],
] as const

function encodingOf(bytes: Buffer): string {
  const start = bytes.toString('hex', 0, 4)
  return markedEncoding(bytes) ?? UNMARKED.find(([zeros]) => zeros.test(start))?.[1] ?? 'utf-8'
}

export function decodeStoredSettings(bytes: Buffer): string {
  return withLineFeeds(createDecoder(encodingOf(bytes)).decode(bytes))
}

/** Returns the same text in UTF-8. Other bytes stay as they are. */
export function inUtf8(bytes: Buffer): Buffer {
  return encodingOf(bytes) === 'utf-8' ? bytes : Buffer.from(decodeStoredSettings(bytes))
}

/** Returns whether the file needed it. */
export async function saveInUtf8(file: string): Promise<boolean> {
  const bytes = await readFile(file).catch(ignoreMissing)
  if (bytes === undefined) return false
  const converted = inUtf8(bytes)
  if (converted === bytes) return false
  const permissions = (await stat(file)).mode & 0o777
  await writeFileAtomically(await realpath(file), converted, { mode: 'replace', permissions })
  return true
}
