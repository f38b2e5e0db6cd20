/** The shell's history: one entry per line, in a file that only the user can read. */
import { appendFile, chmod, mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { stateFolder } from '../../base/files/state-folder.ts'
import { SqlLexer } from '../../sql/lexer.ts'

export const HISTORY_ENTRIES_MAX = 1_000
export const HISTORY_ENTRY_CHARACTERS_MAX = 10_000
/** A larger file was not written by the shell. */
const fileBytesMax = 4 * HISTORY_ENTRIES_MAX * HISTORY_ENTRY_CHARACTERS_MAX

/** The path in XDG_STATE_HOME or, by default, in ~/.local/state. */
export function historyPath(env: Readonly<Record<string, string | undefined>>): string {
  return join(stateFolder(env), 'shell-history')
}

export class ShellHistory {
  readonly #path: string
  #last: string | null = null

  private constructor(path: string) {
    this.#path = path
  }

  /**
   * Opens the history and returns its entries, the latest first.
   * @throws the error of the file system
   */
  static async open(
    path: string,
  ): Promise<{ readonly history: ShellHistory; readonly entries: string[] }> {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    const history = new ShellHistory(path)
    const found = await stat(path).catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
      throw error
    })
    if (found === null) return { history, entries: [] }
    if (!found.isFile() || found.size > fileBytesMax)
      throw new Error(`${path} is not a history file`)
    // Statements hold data, so other users must not read them.
    if ((found.mode & 0o077) !== 0) await chmod(path, 0o600)
    const lines = (await readFile(path, 'utf8'))
      .split('\n')
      .filter((line) => line !== '' && line.length <= HISTORY_ENTRY_CHARACTERS_MAX)
    const recent = lines.slice(-HISTORY_ENTRIES_MAX)
    if (lines.length > 2 * HISTORY_ENTRIES_MAX) await replace(path, recent)
    history.#last = recent.at(-1) ?? null
    return { history, entries: recent.reverse() }
  }

  /** Appends the entry unless it repeats the last. Several shells can share the file. */
  async add(entry: string): Promise<void> {
    if (!shouldSave(entry) || entry === this.#last) return
    this.#last = entry
    await appendFile(this.#path, `${entry}\n`, { mode: 0o600 })
  }
}

/** Whether the history saves the entry: one line, not too long, and without a leading space. */
export function shouldSave(entry: string): boolean {
  return (
    entry !== '' &&
    !entry.startsWith(' ') &&
    !entry.includes('\n') &&
    entry.length <= HISTORY_ENTRY_CHARACTERS_MAX
  )
}

/** Joins the lines of a statement. Null if that would change it, because of a comment or a text. */
export function asOneLine(sql: string): string | null {
  const lines = sql.split('\n')
  const lexer = new SqlLexer(sql, 'unknown')
  while (lines.length > 1 && lexer.nextWithComments() !== null) {
    const { kind, text } = lexer
    if (kind === 'comment' ? text.startsWith('--') : text.includes('\n')) return null
  }
  return lines
    .map((line, index) => (index === 0 ? line.trimEnd() : line.trim()))
    .filter((line) => line !== '')
    .join(' ')
}

async function replace(path: string, lines: readonly string[]): Promise<void> {
  const temporary = `${path}.${process.pid}`
  await writeFile(temporary, lines.map((line) => `${line}\n`).join(''), { mode: 0o600 })
  await rename(temporary, path)
}
