/**
 * Reads files of /proc and /sys. It is synchronous: the kernel generates them in 10 to 50 µs, and
 * the thread pool would cost five times as much CPU.
 */
import { readFileSync } from 'node:fs'

/** Error codes for a missing file or controller. */
const absentCodes: ReadonlySet<string> = new Set(['ENOENT', 'ENOTDIR', 'ENODEV', 'EOPNOTSUPP'])

/** Null when the file does not exist. Throws any other error. */
export function readPseudoFile(path: string): string | null {
  try {
    // With this encoding, Node reads the file in one native call.
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && absentCodes.has(String(error.code)))
      return null
    throw error
  }
}

/** Reads a file with one number. Null when it does not exist or contains `max`. */
export function readNumberFile(path: string): number | null {
  const text = readPseudoFile(path)?.trim()
  if (text === undefined || text === 'max') return null
  const value = Number(text)
  if (text === '' || !Number.isFinite(value)) throw new Error(`${path} holds no number`)
  return value
}

/** Finds the number after a key in lines of `key number`; null without the key. */
export function fieldOf(text: string, key: string): number | null {
  for (const line of text.split('\n')) {
    if (line.startsWith(key) && line.charCodeAt(key.length) === 32)
      return Number(line.slice(key.length + 1))
  }
  return null
}
