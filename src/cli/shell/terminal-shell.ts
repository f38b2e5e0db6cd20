/**
 * A shell on a terminal. node:readline edits the lines. It is silent while a statement runs, and
 * lines typed in the meantime run afterwards.
 */
import { createInterface, type Interface } from 'node:readline'
import { Writable } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import { softwareVersion } from '../../base/version.ts'
import { type CliContext, signalExitCodes, type StopSignal } from '../context.ts'
import { counted } from '../output/format.ts'
import { complete } from './completion.ts'
import { dotCommand } from './dot-commands.ts'
import { asOneLine, historyPath, HISTORY_ENTRIES_MAX, shouldSave, ShellHistory } from './history.ts'
import type { Shell } from './shell.ts'
import { StatementReader, INPUT_CHARACTERS_MAX } from './statements.ts'
import { holdsSecret } from '../../sql/secrets.ts'

/** Maximum number of typed or pasted lines that are queued while a statement runs. */
const linesWaitingMax = 10_000
/** Maximum time that the first Tab waits for the tables, which may have to start an engine. */
const catalogWaitMs = 3_000

/** Returns the exit code. @throws MeshError if no node answers at the start */
export async function runInteractive(shell: Shell, context: CliContext): Promise<number> {
  const release = context.onSignal((signal) => context.exitNow(signal))
  try {
    await greet(shell, context)
  } finally {
    release()
  }
  const { history, entries } = await openHistory(context)
  return await new TerminalShell(shell, context, history).run(entries)
}

async function greet(shell: Shell, { stdout }: CliContext): Promise<void> {
  const { nodes } = await shell.nodes(new AbortController().signal)
  const local = nodes.find(({ type }) => type === 'local')
  const here = local === undefined ? 'none of them here' : `one of them here (${local.name})`
  await stdout.write(
    `rdb ${softwareVersion}: ${stdout.style('bold', shell.database)}, ${counted(nodes.length, 'copy', 'copies')}, ${here}. .help lists the commands, Ctrl-D quits.\n`,
  )
}

async function openHistory({
  env,
  stderr,
}: CliContext): Promise<{ readonly history: ShellHistory | null; readonly entries: string[] }> {
  try {
    return await ShellHistory.open(historyPath(env))
  } catch (error) {
    await stderr.write(`The history of this shell is not saved: ${errorMessage(error)}\n`)
    return { history: null, entries: [] }
  }
}

class TerminalShell {
  readonly #shell: Shell
  readonly #context: CliContext
  readonly #history: ShellHistory | null
  readonly #reader = new StatementReader()
  readonly #waiting: string[] = []
  readonly #ended = Promise.withResolvers<number>()
  /** The history array of readline, the latest entry first. */
  #entries: string[] = []
  /** Lines of the unfinished statement. */
  #typed: string[] = []
  #running: AbortController | null = null
  #isMute = false
  #editor: Interface | null = null
  #exitCode = 0
  #isClosed = false

  constructor(shell: Shell, context: CliContext, history: ShellHistory | null) {
    this.#shell = shell
    this.#context = context
    this.#history = history
  }

  async run(entries: string[]): Promise<number> {
    const terminal = process.stdout
    const output = this.#editorOutput()
    const resize = (): void => {
      Object.assign(output, { columns: terminal.columns, rows: terminal.rows })
      output.emit('resize')
    }
    terminal.on('resize', resize)
    const editor = createInterface({
      input: process.stdin,
      output,
      terminal: true,
      history: entries,
      historySize: HISTORY_ENTRIES_MAX,
      removeHistoryDuplicates: true,
      tabSize: 4,
      completer: (line: string, done: (error: null, offered: [string[], string]) => void) => {
        background(
          this.#complete(line).then((offered) => done(null, offered)),
          () => done(null, [[], line]),
        )
      },
    })
    this.#editor = editor
    editor.on('history', (lines: string[]) => {
      this.#entries = lines
    })
    editor.on('line', (line) => this.#handleLine(line))
    editor.on('SIGINT', () => this.#interrupt())
    editor.on('close', () => this.#close())
    const release = this.#context.onSignal((signal) => this.#handleSignal(signal))
    background(this.#shell.catalog.refresh())
    this.#prompt()
    try {
      return await this.#ended.promise
    } finally {
      release()
      terminal.off('resize', resize)
      editor.close()
    }
  }

  /** Passes the output of readline to the terminal, unless a statement is running. */
  #editorOutput(): Writable {
    const terminal = process.stdout
    const output = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        if (!this.#isMute) terminal.write(chunk)
        done()
      },
    })
    return Object.assign(output, { columns: terminal.columns, rows: terminal.rows, isTTY: true })
  }

  async #complete(line: string): Promise<[string[], string]> {
    const { catalog } = this.#shell
    if (catalog.tables.length === 0)
      await Promise.race([catalog.refresh(), delay(catalogWaitMs, undefined, { ref: false })])
    const statement = this.#typed.map((typed) => `${typed}\n`).join('')
    return complete(line, { statement, tables: catalog.tables })
  }

  #prompt(): void {
    if (this.#isClosed) return
    this.#isMute = false
    this.#editor?.setPrompt(this.#promptText())
    this.#editor?.prompt(true)
  }

  #promptText(): string {
    const { database, session } = this.#shell
    const mark = { none: '', open: '*', failed: '!' }[session.transactionState]
    const head = `${database}${mark}`
    return this.#reader.isOpen ? `${'.'.repeat(head.length)}> ` : `${head}> `
  }

  #handleLine(line: string): void {
    if (this.#running !== null || this.#waiting.length > 0) {
      if (this.#waiting.length < linesWaitingMax) this.#waiting.push(line)
      return
    }
    this.#take(line).catch((error: unknown) => this.#ended.reject(error as Error))
  }

  /** Runs the line and those that were typed while it ran. */
  async #take(first: string): Promise<void> {
    let line: string | undefined = first
    while (line !== undefined && !this.#isClosed) {
      this.#isMute = true
      const controller = new AbortController()
      this.#running = controller
      const isOpen = await this.#run(line, controller.signal)
      this.#running = null
      if (!isOpen) {
        this.#close()
        return
      }
      line = this.#waiting.shift()
      if (line !== undefined && !this.#isClosed)
        await this.#context.stdout.write(`${this.#promptText()}${line}\n`)
    }
    if (this.#isClosed) return
    this.#prompt()
    background(this.#shell.catalog.refresh())
  }

  /** Returns false if the user quits. */
  async #run(line: string, signal: AbortSignal): Promise<boolean> {
    const isInStatement = this.#reader.isOpen
    const command = this.#reader.isQuoted ? null : dotCommand(line, { isInStatement })
    if (command !== null) {
      if (!isInStatement) await this.#remember([line])
      return (await this.#shell.command(command, { line: 1, signal })) !== null
    }
    if (isInStatement && /^\s*(?:exit|quit)\s*$/i.test(line))
      await this.#context.stderr.write(
        'Type \\q to quit, or press Ctrl-C to clear the statement.\n',
      )
    this.#typed.push(line)
    const statements = this.#reader.push(`${line}\n`)
    if (this.#reader.isTooLong) {
      this.#reader.discard()
      this.#typed = []
      await this.#context.stderr.write(
        `The statement was discarded: it is longer than ${INPUT_CHARACTERS_MAX} characters.\n`,
      )
    }
    if (!this.#reader.isOpen) {
      const typed = this.#typed
      this.#typed = []
      await this.#remember(typed)
    }
    for (const statement of statements) {
      // Ctrl-C also cancels the rest of the line.
      if (signal.aborted) break
      await this.#shell.run(statement, signal)
    }
    return true
  }

  /** Saves a statement of several lines as one entry. */
  async #remember(typed: readonly string[]): Promise<void> {
    const lines = typed.filter((line) => line.trim() !== '')
    const whole = asOneLine(lines.join('\n'))
    if (lines.length > 1 && whole !== null) {
      const added = this.#entries.findIndex((entry) => !lines.includes(entry))
      this.#entries.splice(0, added < 0 ? this.#entries.length : added, whole)
    }
    // readline also keeps a line that starts with a space.
    if (lines.length === 1 && lines[0]?.startsWith(' ') === true && this.#entries[0] === lines[0])
      this.#entries.shift()
    // The file outlives the session, so it gets no line of a statement with a secret.
    if (holdsSecret(lines.join('\n'))) return
    for (const entry of whole === null ? lines : [whole])
      if (shouldSave(entry)) await this.#history?.add(entry).catch(() => undefined)
  }

  /** Ctrl-C cancels the running statement, or else clears the line. */
  #interrupt(): void {
    if (this.#running !== null) {
      this.#waiting.length = 0
      this.#running.abort(new MeshError('ERR_QUERY_CANCELLED', 'the statement was cancelled'))
      return
    }
    this.#reader.discard()
    this.#typed = []
    const editor = this.#editor
    if (editor === null) return
    process.stdout.write('^C\n')
    // Moves to the end of the line and deletes all before the cursor.
    editor.write(null, { ctrl: true, name: 'e' })
    editor.write(null, { ctrl: true, name: 'u' })
    this.#prompt()
  }

  #handleSignal(signal: StopSignal): void {
    if (signal === 'SIGINT') return this.#interrupt()
    this.#exitCode = signalExitCodes[signal]
    this.#close()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#running?.abort(new MeshError('ERR_QUERY_CANCELLED', 'the shell was closed'))
    this.#leave().then(
      () => this.#ended.resolve(this.#exitCode),
      (error: unknown) => this.#ended.reject(error as Error),
    )
  }

  async #leave(): Promise<void> {
    if (!this.#isMute) await this.#context.stdout.write('\n')
    if (await this.#shell.session.close())
      await this.#context.stderr.write('The open transaction was rolled back.\n')
  }
}
