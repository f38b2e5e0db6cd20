/** A scripted server with one table, whose replica catches up only when a read waits for it. */
import { pause, type Clock } from '../../../src/base/time/clock.ts'
import type { Copy } from '../../../src/databases/copies/copy.ts'
import { ScriptedConnection } from './scripted-connection.ts'
import { ScriptedPool, type PoolOptions } from './scripted-pool.ts'

export interface ServerOptions extends PoolOptions {
  readonly rows: number[]
  /** Whether a replica gets the commits that a read waits for. It gets no others. */
  readonly catchesUp: () => boolean
  readonly clock: Clock
}

const positionOf = (commits: number) => `1/1/0/${(commits + 1).toString(16).toUpperCase()}`

export class ScriptedServer extends ScriptedPool {
  readonly #options: ServerOptions
  readonly rows: number[]
  #replayed = 0
  stalledUntilMs = 0

  constructor(options: ServerOptions) {
    super(options)
    this.#options = options
    this.rows = options.rows
  }

  get visible() {
    return this.isReplica ? this.#replayed : this.rows.length
  }

  get isStalled() {
    return this.#options.clock.nowMs() < this.stalledUntilMs
  }

  asCopy(): Partial<Copy> {
    const { isReplica, clock, catchesUp } = this.#options
    const shown = async () => {
      if (this.isStalled) await pause(clock, this.stalledUntilMs - clock.nowMs())
      return positionOf(this.visible)
    }
    return {
      ...{ engineKind: 'postgres', isPrimary: !isReplica, ready: true, hasPositions: true },
      lend: ({ receiver, signal }) => this.borrow(receiver, signal),
      shown,
      committed: shown,
      reaches: async (position) => {
        await shown()
        if (catchesUp()) this.#replayed = this.rows.length
        return parseInt(position.split('/').at(-1) ?? '', 16) <= this.visible + 1
      },
    }
  }

  protected connect() {
    return new ScriptedConnection(this)
  }
}
