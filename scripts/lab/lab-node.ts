/** A node under test, and the engine processes that it has started. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type * as Library from '../../src/index.ts'
import { LabError } from './lab-error.ts'

export const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url))
const START_TIMEOUT_MS = 60_000
const ENGINE_TIMEOUT_MS = 10_000
const { connect } = (await import(
  new URL('../../dist/index.js', import.meta.url).href
)) as typeof Library

export interface LabNodeOptions {
  readonly name: string
  readonly dataDir: string
  readonly logPath: string
  /** A built checkout. Default: this one. */
  readonly checkout?: string
  readonly flags: readonly string[]
  /** Makes the command run elsewhere, as in a network namespace. It must keep the process id. */
  readonly wrap?: (command: readonly string[]) => readonly string[]
}

export class LabNode {
  readonly name: string
  readonly dataDir: string
  /** Rises with each start of the node. */
  starts = 0
  readonly #options: LabNodeOptions
  #node: ChildProcess | null = null
  #client: Library.Client | null = null

  constructor(options: LabNodeOptions) {
    this.name = options.name
    this.dataDir = options.dataDir
    this.#options = options
  }

  /** Null while the node is down. */
  get running(): Library.Client | null {
    return this.#client
  }

  get pid(): number | undefined {
    return this.#node?.pid
  }

  /** Whether the node has ended although nobody has killed it. */
  get hasCrashed(): boolean {
    return this.#node !== null && (this.#node.exitCode ?? this.#node.signalCode) !== null
  }

  /** Starts the node unless it runs. */
  async client(): Promise<Library.Client> {
    if (this.#client !== null) return this.#client
    const {
      name,
      dataDir,
      logPath,
      flags,
      checkout = CHECKOUT,
      wrap = (same) => same,
    } = this.#options
    const [program = '', ...args] = wrap([
      ...[process.execPath, join(checkout, 'bin', 'rdb.js'), 'start', '--name', name],
      ...['--data-dir', dataDir, '--http-listen', 'off', '--postgres-listen', 'off', ...flags],
    ])
    const log = openSync(logPath, 'a')
    const node = spawn(program, args, { stdio: ['ignore', log, log] })
    closeSync(log)
    this.#node = node
    this.starts++
    const killNode = (): boolean => node.kill('SIGKILL')
    process.once('exit', killNode)
    node.once('exit', () => process.off('exit', killNode))
    const runtimeFile = join(dataDir, 'node.json')
    const isUp = (): boolean =>
      existsSync(runtimeFile) &&
      (JSON.parse(readFileSync(runtimeFile, 'utf8')) as { pid: number }).pid === node.pid
    await until(() => node.exitCode !== null || isUp(), START_TIMEOUT_MS)
    if (!isUp()) throw new LabError(`the node did not start: see ${logPath}`)
    this.#client = await connect({ dataDir })
    return this.#client
  }

  /** Signals the node, and not its engine processes. */
  signal(signal: NodeJS.Signals): void {
    this.#node?.kill(signal)
  }

  /** Waits until an engine process has the file open, as it has from the start of a recovery. */
  untilOpening(file: string): Promise<void> {
    const hasFile = (pid: number): boolean =>
      unlessGone(() => readdirSync(`/proc/${pid}/fd`), []).some(
        (name) => unlessGone(() => readlinkSync(`/proc/${pid}/fd/${name}`), '') === file,
      )
    return until(() => this.#engines().some(hasFile), ENGINE_TIMEOUT_MS)
  }

  /** Sends SIGKILL to the engine processes, and to the node if asked. Waits for their end. */
  async kill(withNode: boolean): Promise<void> {
    const node = this.#node
    const engines = this.#engines()
    for (const pid of engines) unlessGone(() => process.kill(pid, 'SIGKILL'), true)
    if (withNode && node !== null) {
      const client = this.#client
      this.#node = this.#client = null
      if (node.kill('SIGKILL')) await once(node, 'exit')
      await client?.close()
    }
    // The lock on the file lasts until the last thread has gone.
    const isGone = (pid: number): boolean =>
      unlessGone(() => readdirSync(`/proc/${pid}/task`), []).length <= 1
    await until(() => engines.every(isGone), ENGINE_TIMEOUT_MS)
  }

  #engines(): number[] {
    const pid = this.#node?.pid
    if (pid === undefined) return []
    const children = unlessGone(() => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), '')
    return children.split(' ').filter(Boolean).map(Number)
  }
}

async function until(isDone: () => boolean, timeoutMs: number): Promise<void> {
  const untilMs = performance.now() + timeoutMs
  while (!isDone() && performance.now() < untilMs) await delay(3)
}

/** A process may end, or close a file, between two looks at it. */
export function unlessGone<T>(look: () => T, otherwise: T): T {
  try {
    return look()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES') return otherwise
    throw error
  }
}
