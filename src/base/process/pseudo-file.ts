/**
 * Reads files of /proc and /sys. It is synchronous: the kernel generates them in 10 to 50 µs, and
 * the thread pool would cost five times as much CPU.
 */
import { readFileSync } from 'node:fs'

/** Error codes of a passing shortage, which says nothing about the file. */
const shortageCodes: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE', 'ENOMEM'])

/**
 * Returns null when the system does not offer the file: it is missing, forbidden or broken.
 * @throws Error when this process is out of file descriptors or memory
 */
export function readPseudoFile(path: string): string | null {
  try {
    // With this encoding, Node reads the file in one native call.
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (shortageCodes.has((error as NodeJS.ErrnoException).code ?? '')) throw error
    return null
  }
}

/** Reads a file with one number. Returns null for any other content, such as `max` or -1. */
export function readNumberFile(path: string): number | null {
  return parseCount(readPseudoFile(path) ?? '')
}

/** Finds the number after a key in lines of `key number`; null without the key. */
export function fieldOf(text: string, key: string): number | null {
  for (const line of text.split('\n')) {
    if (line.startsWith(key) && line.charCodeAt(key.length) === 32)
      return parseCount(line.slice(key.length + 1))
  }
  return null
}

function parseCount(text: string): number | null {
  return /^\s*\d{1,20}\s*$/.test(text) ? Number(text) : null
}
