/** The node under test, and the engine processes that it has started. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type * as Library from '../../../src/index.ts'
import { LabError } from '../lab-error.ts'
import { DATABASE } from './writer.ts'

const START_TIMEOUT_MS = 60_000
const ENGINE_TIMEOUT_MS = 10_000
const { connect } = (await import(
  new URL('../../../dist/index.js', import.meta.url).href
)) as typeof Library

export class Primary {
  readonly file: string
  readonly #folder: string
  readonly #checkout: string
  #node: ChildProcess | null = null
  #client: Library.Client | null = null

  constructor(folder: string, checkout: string) {
    this.#folder = folder
    this.#checkout = checkout
    this.file = join(folder, `${DATABASE}.duckdb`)
  }

  /** Starts the node unless it runs. */
  async client(): Promise<Library.Client> {
    if (this.#client !== null) return this.#client
    const dataDir = join(this.#folder, 'node')
    const log = openSync(join(this.#folder, 'node.log'), 'a')
    const node = spawn(
      process.execPath,
      [
        ...[join(this.#checkout, 'bin', 'rdb.js'), 'start', '--name', 'primary'],
        ...['--data-dir', dataDir, '--listen', '127.0.0.1:0'],
        ...['--http-listen', 'off', '--postgres-listen', 'off'],
        ...['--db', `${DATABASE}=${this.file},role=primary,threads=2`],
      ],
      { stdio: ['ignore', log, log] },
    )
    closeSync(log)
    this.#node = node
    const runtimeFile = join(dataDir, 'node.json')
    const isUp = (): boolean =>
      existsSync(runtimeFile) &&
      (JSON.parse(readFileSync(runtimeFile, 'utf8')) as { pid: number }).pid === node.pid
    await until(() => node.exitCode !== null || isUp(), START_TIMEOUT_MS)
    if (!isUp()) throw new LabError(`the node did not start: see ${this.#folder}/node.log`)
    this.#client = await connect({ dataDir })
    return this.#client
  }

  /** Waits until an engine process has the file open, as it has from the start of a recovery. */
  untilOpening(): Promise<void> {
    const hasFile = (pid: number): boolean =>
      unlessGone(() => readdirSync(`/proc/${pid}/fd`), []).some(
        (name) => unlessGone(() => readlinkSync(`/proc/${pid}/fd/${name}`), '') === this.file,
      )
    return until(() => this.#engines().some(hasFile), ENGINE_TIMEOUT_MS)
  }

  /** Sends SIGKILL to the engine processes, and to the node if asked. Waits for their end. */
  async kill(withNode: boolean): Promise<void> {
    const node = this.#node
    const engines = this.#engines()
    for (const pid of engines) unlessGone(() => process.kill(pid, 'SIGKILL'), true)
    if (withNode && node?.exitCode === null) {
      node.kill('SIGKILL')
      await once(node, 'exit')
      await this.#client?.close()
      this.#node = this.#client = null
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
function unlessGone<T>(look: () => T, otherwise: T): T {
  try {
    return look()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES') return otherwise
    throw error
  }
}
