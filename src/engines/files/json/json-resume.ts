/** The state that a later read needs to resume at the end of a file of JSON lines. */
import { open } from 'node:fs/promises'
import { fingerprint } from '../fingerprint.ts'
import type { SourceFile } from '../types.ts'

export interface JsonResume {
  /** Position after the last line that was read. */
  readonly bytes: number
  readonly lines: number
  readonly fingerprint: string
}

/** Returns null for a file whose next bytes may change the meaning of its last line. */
export async function resumeJson(
  file: SourceFile,
  { bytes, lines }: Pick<JsonResume, 'bytes' | 'lines'>,
): Promise<string | null> {
  const handle = await open(file.path)
  try {
    const print = await fingerprint(handle, 'utf-8', bytes)
    return print === null
      ? null
      : JSON.stringify({ bytes, lines, fingerprint: print } satisfies JsonResume)
  } finally {
    await handle.close()
  }
}
