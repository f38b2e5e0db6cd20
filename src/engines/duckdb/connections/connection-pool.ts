/** A bounded set of connections that open on first use. Further callers wait in a bounded queue. */
import type duckdb from '@duckdb/node-bindings'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { type Release, Semaphore } from '../../../base/semaphore.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'
import { EngineConnection } from './engine-connection.ts'

export interface ConnectionPoolOptions {
  readonly connectionsMax: number
  readonly waitingMax: number
}

const NOT_STARTED = { started: 'no' } as const

export class ConnectionPool {
  readonly #database: duckdb.Database
  readonly #slots: Semaphore
  readonly #idle: EngineConnection[] = []
  /** The connections in use, each with the release of its slot. */
  readonly #used = new Map<EngineConnection, { release: Release; sinceMs: number }>()
  #isClosed = false

  constructor(database: duckdb.Database, { connectionsMax, waitingMax }: ConnectionPoolOptions) {
    this.#database = database
    this.#slots = new Semaphore({
      slots: connectionsMax,
      waitingMax,
      fullError: (waiting) =>
        notStarted(
          'ERR_OVERLOADED',
          `The engine runs ${connectionsMax} queries and ${waiting} more wait.`,
        ),
      abortError: () => cancelledError(NOT_STARTED),
    })
  }

  get busy(): number {
    return this.#slots.taken
  }

  /** When the oldest use of a connection began; Infinity without one. */
  get busySinceMs(): number {
    return this.#used.values().next().value?.sinceMs ?? Infinity
  }

  get waiting(): number {
    return this.#slots.waiting
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING */
  async acquire(signal: AbortSignal): Promise<EngineConnection> {
    const release = await this.#slots.acquire(signal)
    try {
      const connection = this.#idle.pop() ?? (await EngineConnection.open(this.#database))
      this.#used.set(connection, { release, sinceMs: performance.now() })
      return connection
    } catch (error) {
      release()
      throw new MeshError('ERR_INTERNAL', 'The engine gave no connection.', {
        details: NOT_STARTED,
        cause: error,
      })
    }
  }

  /** Takes a connection back. A dirty one is closed, and the next caller opens a new one. */
  release(connection: EngineConnection, state: 'clean' | 'dirty'): void {
    const use = this.#used.get(connection)
    this.#used.delete(connection)
    if (state === 'clean' && !this.#isClosed) this.#idle.push(connection)
    else connection.close()
    use?.release()
  }

  /** Refuses the waiting callers, and resolves once every connection has been returned. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const connection of this.#idle.splice(0)) connection.close()
    await this.#slots.close(closedError)
  }
}
