/** A command's access to its process, behind an interface that tests can replace. */
import { writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import { isatty } from 'node:tty'
import { styleText } from 'node:util'
import { replaceProcess } from './node-process/replace-process.ts'
import type { ControlClient, ControlTarget } from '../base/control/control-client.ts'
import type { chooseDataDir } from '../base/local/choose-node.ts'
import type { hasRuntimeFile, untilGone } from '../base/local/node-end.ts'
import type { isReturning, untilRestarted } from '../base/local/node-return.ts'
import type { ControlMethods } from '../node/control/methods.ts'
import type { Client, ConnectOptions } from '../client/types.ts'
import { MeshError } from '../base/errors.ts'
import type { NodeOptions } from '../node/config/options.ts'
import type { NodeOrigin } from '../node/control/open-control.ts'
import type { Log } from '../base/log.ts'
import type { DetachedNode, DetachedStart } from './node-process/daemon.ts'
import { markOwn, terminalText } from './output/terminal-text.ts'

export type StopSignal = 'SIGINT' | 'SIGTERM'
export const signalExitCodes: Readonly<Record<StopSignal, number>> = { SIGINT: 130, SIGTERM: 143 }

export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan'

export interface TextOutput {
  /** The file descriptor for a node's log. Absent: that of stdout. */
  readonly fd?: number
  readonly isTerminal: boolean
  /** Current width of the terminal, or 80. */
  columns(): number
  /** Current height of the terminal, or 24. */
  rows(): number
  /**
   * Resolves when the output can take more. On stdout, rejects with OutputClosed if the reader has
   * closed the pipe, and with MeshError ERR_OUTPUT if the data cannot be written.
   *
   * Control characters in a string are shown as text, except for line feeds, tabs and the colours
   * of `style`. Bytes pass unchanged: use them for formats that programs read, and to move the
   * cursor.
   */
  write(data: string | Uint8Array): Promise<void>
  /** Returns the text unchanged if colours are off. */
  style(style: Style, text: string): string
}

/** Finds the nodes of this host, calls them, and waits for their end or return. */
export interface ControlCalls {
  readonly controlClient: (
    target: ControlTarget,
    signal: AbortSignal,
  ) => ControlClient<ControlMethods>
  readonly chooseDataDir: typeof chooseDataDir
  readonly hasRuntimeFile: typeof hasRuntimeFile
  readonly untilGone: typeof untilGone
  readonly isReturning: typeof isReturning
  readonly untilRestarted: typeof untilRestarted
}

export interface RunningNode {
  stop(reason: string): Promise<void>
  reload(): Promise<unknown>
  /** Settles when the node has stopped. */
  readonly done: Promise<void>
  /** Returns the error for which the node has stopped itself. */
  failure?(): Error | null
}

/** Loaders of the large modules that only some commands need. */
export interface LazyModules {
  client(): Promise<{ connect(options?: ConnectOptions): Promise<Client> }>
  control(): Promise<ControlCalls>
  daemon(): Promise<{ startDetached(start: DetachedStart): Promise<DetachedNode> }>
  node(): Promise<{
    startOperatedNode(
      options: NodeOptions,
      deps: { readonly log: Log; readonly origin: NodeOrigin },
    ): Promise<RunningNode>
  }>
}

export interface CliContext {
  readonly stdout: TextOutput
  readonly stderr: TextOutput
  readonly stdin: {
    readonly isTerminal: boolean
    /** Reads to the end. */
    read(signal: AbortSignal): Promise<string>
    /** Reads to the end, without decoding. */
    bytes(signal: AbortSignal): Promise<Buffer>
    chunks(): AsyncIterable<string>
  }
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  readonly modules: LazyModules
  /** Whether the command may change settings of the whole process, such as those of its heap. */
  readonly ownsProcess: boolean
  wallMs(): number
  nowMs(): number
  /** Passes signals to the handler instead of exiting. Returns a function that undoes this. */
  onSignal(handler: (signal: StopSignal) => void): () => void
  /** Calls the handler at SIGHUP, unless that comes from a closed terminal, which ends the node. */
  onHangUp(handler: () => void): void
  /** Sends a message to the process that started this one, if it still listens. */
  notifyParent(message: string): Promise<void>
  /** Ends the process immediately with this signal. */
  exitNow(signal: StopSignal): void
  /**
   * Replaces this process with `rdb` and these arguments and variables; the terminal stays the
   * same. Null where the system does not support that.
   */
  readonly replaceProcess:
    ((args: readonly string[], env: CliContext['env']) => Promise<never>) | null
}

/** The reader of stdout has closed the pipe, like `head` does. Commands then end quietly. */
export class OutputClosed extends Error {}

/** Ends the command with an exit code and without a message. */
export class Exit extends Error {
  readonly exitCode: number

  constructor(exitCode: number) {
    super(`exit ${exitCode}`)
    this.exitCode = exitCode
  }
}

const sqlBytesMax = 64 << 20
const signals = ['SIGINT', 'SIGTERM'] as const

export function processContext(argv: readonly string[]): CliContext {
  const { stdin, env } = process
  return {
    stdout: textOutput(process.stdout, { argv, isResult: true }),
    stderr: textOutput(process.stderr, { argv, isResult: false }),
    stdin: {
      isTerminal: stdin.isTTY,
      read: async (signal) => (await readAll(addAbortSignal(signal, stdin))).toString('utf8'),
      bytes: (signal) => readAll(addAbortSignal(signal, stdin)),
      chunks: () => stdin.setEncoding('utf8') as AsyncIterable<string>,
    },
    env,
    cwd: process.cwd(),
    modules: {
      client: async () => ({
        connect: (await import('../client/connect.ts')).connectCommandLine,
      }),
      control: async () => ({
        ...(await import('../base/control/control-client.ts')),
        ...(await import('../base/local/choose-node.ts')),
        ...(await import('../base/local/node-end.ts')),
        ...(await import('../base/local/node-return.ts')),
      }),
      daemon: () => import('./node-process/daemon.ts'),
      node: () => import('../node/start-operated-node.ts'),
    },
    ownsProcess: true,
    wallMs: () => Date.now(),
    nowMs: () => performance.now(),
    onSignal(handler) {
      // Node passes the name of the signal.
      for (const signal of signals) process.on(signal, handler)
      return () => {
        for (const signal of signals) process.off(signal, handler)
      }
    },
    onHangUp(handler) {
      const { isTTY } = stdin
      process.on('SIGHUP', () => {
        if (isTTY && !isatty(0)) process.kill(process.pid, 'SIGTERM')
        else handler()
      })
    },
    notifyParent: (message) =>
      new Promise((resolve) => {
        if (process.send === undefined || !process.connected) resolve()
        else process.send(message, undefined, undefined, () => resolve())
      }),
    replaceProcess: process.platform === 'win32' ? null : replaceProcess,
    // process.exit would wait for native threads, and an engine may keep one busy for hours.
    exitNow: (signal) => {
      process.removeAllListeners(signal)
      process.kill(process.pid, signal)
    },
  }
}

/** EPIPE for a pipe, ECONNRESET for a socket with unread data. */
const readerGoneCodes: ReadonlySet<string | undefined> = new Set(['EPIPE', 'ECONNRESET'])

function writeFailure(error: NodeJS.ErrnoException): Error {
  if (readerGoneCodes.has(error.code)) return new OutputClosed(error.message, { cause: error })
  return new MeshError('ERR_OUTPUT', `cannot write the output: ${error.message}`, {
    details: { errno: error.code ?? null },
    cause: error,
  })
}

function textOutput(
  stream: NodeJS.WriteStream,
  { argv, isResult }: { readonly argv: readonly string[]; readonly isResult: boolean },
): TextOutput {
  let failure: Error | null = null
  stream.on('error', (error) => {
    failure ??= writeFailure(error)
  })
  const isTerminal = stream.isTTY
  const hasColor =
    isTerminal &&
    !argv.includes('--no-color') &&
    (process.env['NO_COLOR'] ?? '') === '' &&
    process.env['TERM'] !== 'dumb'
  return {
    isTerminal,
    columns: () => (isTerminal ? stream.columns : 80),
    rows: () => (isTerminal ? stream.rows : 24),
    async write(given) {
      const data = typeof given === 'string' ? terminalText(given) : given
      if (failure === null)
        await writeAll(stream, data).catch((error: unknown) => {
          failure ??= writeFailure(error as NodeJS.ErrnoException)
        })
      // Ignore a broken stderr, so that the result still reaches stdout.
      if (failure !== null && isResult) throw failure
    },
    style: (style, text) => (hasColor ? styled(style, text) : text),
  }
}

function styled(style: Style, text: string): string {
  const [open = '', close = ''] = markOwn(styleText(style, ' ', { validateStream: false })).split(
    ' ',
  )
  // An inner style ends with the same sequence as this one, which then has to start again.
  return `${open}${text.replaceAll(close, close + open)}${close}`
}

async function writeAll(stream: NodeJS.WriteStream, data: string | Uint8Array): Promise<void> {
  if (stream instanceof Socket)
    // Wait for the callback instead of `drain`, to notice a broken pipe at this write.
    return await new Promise<void>((resolve, reject) =>
      stream.write(data, (error) => {
        if (error === null || error === undefined) resolve()
        else reject(error)
      }),
    )
  // A full disk causes short writes, which Node's file stream would treat as complete.
  const { fd } = stream as { fd: number }
  const bytes = typeof data === 'string' ? Buffer.from(data) : data
  for (let written = 0; written < bytes.length;) written += writeSync(fd, bytes, written)
}

async function readAll(stream: NodeJS.ReadStream): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of stream) {
    bytes += (chunk as Buffer).length
    if (bytes > sqlBytesMax)
      throw new MeshError('ERR_QUERY_TOO_LARGE', 'the input on stdin is longer than 64 MiB')
    chunks.push(chunk as Buffer)
  }
  return Buffer.concat(chunks)
}
