/** What Linux offers and macOS does not. A test that needs one of these skips without it. */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export const hasProc = process.platform === 'linux' && existsSync('/proc/self/stat')

export const hasDevFull = existsSync('/dev/full')

/** Whether programs can listen on this address, such as 127.0.0.2 or ::1. */
export function hasAddress(host: string): Promise<boolean> {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(false))
    server.listen(0, host, () => server.close(() => resolve(true)))
  })
}

/** Whether names of files may differ only in case, and may be invalid UTF-8. */
export function takesAnyFileName(): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'names-'))
  try {
    for (const name of ['a', 'A', '\xff']) mkdirSync(Buffer.from(join(folder, name), 'latin1'))
    return true
  } catch {
    return false
  } finally {
    rmSync(folder, { recursive: true })
  }
}
