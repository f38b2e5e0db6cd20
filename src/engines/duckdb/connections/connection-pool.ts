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
  /** Releases the slot that each open connection's latest user holds. */
  readonly #releases = new Map<EngineConnection, Release>()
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

  get waiting(): number {
    return this.#slots.waiting
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING */
  async acquire(signal: AbortSignal): Promise<EngineConnection> {
    const release = await this.#slots.acquire(signal)
    try {
      const connection = this.#idle.pop() ?? (await EngineConnection.open(this.#database))
      this.#releases.set(connection, release)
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
    const release = this.#releases.get(connection)
    if (state === 'clean' && !this.#isClosed) this.#idle.push(connection)
    else this.#disconnect(connection)
    release?.()
  }

  /** Refuses the waiting callers, and resolves once every connection has been returned. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const connection of this.#idle.splice(0)) this.#disconnect(connection)
    await this.#slots.close(closedError)
  }

  #disconnect(connection: EngineConnection): void {
    this.#releases.delete(connection)
    connection.close()
  }
}
