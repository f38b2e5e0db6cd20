/** The data folder's configuration file may be UTF-16 or UTF-32, which 0.9.0 and older read. */
import { readFile, realpath, stat } from 'node:fs/promises'
import { ignoreMissing, writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { decodeStoredSettings, encodingOfStart } from '../../../base/files/text-encoding.ts'

/** Returns the same text in UTF-8. Other bytes stay as they are. */
export function inUtf8(bytes: Buffer): Buffer {
  const isWide = (encodingOfStart(bytes) ?? 'utf-8') !== 'utf-8'
  return isWide ? Buffer.from(decodeStoredSettings(bytes)) : bytes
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
