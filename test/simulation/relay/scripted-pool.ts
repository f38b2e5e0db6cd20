/** A small pool of scripted connections, which takes parked ones for those who wait. */
import { cancelledError } from '../../../src/engines/engine-errors.ts'
import {
  freshState,
  handleDiscarded,
  type LinkLoss,
  type LinkReceiver,
  type LinkState,
  type ServerLink,
} from '../../../src/engines/postgres/links/server-link.ts'
import type { ScriptedConnection } from './scripted-connection.ts'

interface Pooled {
  readonly connection: ScriptedConnection
  readonly state: LinkState
}

export interface Loan extends Pooled {
  receiver: LinkReceiver
  isParked: boolean
}

export interface PoolOptions {
  readonly isReplica: boolean
  readonly poolSize: number
  /** Whether the reset of a connection may go with a client's first batch. */
  readonly isDirect: boolean
  readonly complain: (fault: string) => void
}

export abstract class ScriptedPool {
  readonly #options: PoolOptions
  readonly #idle: Pooled[] = []
  readonly #waiting = new Set<() => void>()
  readonly loans = new Set<Loan>()
  readonly isReplica: boolean

  constructor(options: PoolOptions) {
    this.#options = options
    this.isReplica = options.isReplica
  }

  protected abstract connect(): ScriptedConnection

  readonly borrow = (receiver: LinkReceiver, signal: AbortSignal) =>
    new Promise<ServerLink>((resolve, reject) => {
      if (signal.aborted) return reject(cancelledError())
      const serve = () => resolve(this.#lend(receiver))
      this.#waiting.add(serve)
      signal.addEventListener('abort', () => {
        if (this.#waiting.delete(serve)) reject(cancelledError())
      })
    })

  /** Returns what the pool can do for the first who waits, or null. */
  poolStep() {
    const [serve] = this.#waiting
    if (serve === undefined) return null
    if (this.loans.size < this.#options.poolSize)
      return () => this.#waiting.delete(serve) && serve()
    const parked = [...this.loans].find(({ isParked }) => isParked)
    if (parked === undefined) return null
    return () => {
      parked.isParked = false
      if (parked.receiver.letGo?.() !== false) this.lose(parked, 'taken')
    }
  }

  protected closeIdle() {
    this.#idle.length = 0
  }

  lose(loan: Loan, loss: LinkLoss) {
    if (!this.loans.has(loan)) return
    this.#release(loan, loss === 'taken' ? 'clean' : 'broken')
    loan.receiver.handleLost(loss)
  }

  #release(loan: Loan, how: 'clean' | 'dirty' | 'broken') {
    const { connection, state } = loan
    if (!this.loans.delete(loan)) return
    loan.isParked = false
    // A server runs all that it has got, also if nobody hears its answer.
    if (how === 'broken') {
      while (connection.input.length > 0) connection.step()
      return
    }
    if (!connection.isIdle) this.#options.complain('a busy connection went back to the pool')
    if (how === 'dirty') {
      connection.discard()
      handleDiscarded(state)
    }
    this.#idle.push({ connection, state })
  }

  #lend(receiver: LinkReceiver): ServerLink {
    const { isDirect, complain } = this.#options
    const { connection, state } = this.#idle.pop() ?? {
      connection: this.connect(),
      state: freshState(new Map([['in_hot_standby', this.isReplica ? 'on' : 'off']]), { isDirect }),
    }
    const loan = { connection, state, receiver, isParked: false }
    this.loans.add(loan)
    const ignore = () => undefined
    return {
      ...{ state, isForSession: false, pause: ignore, resume: ignore, pin: ignore, unpin: ignore },
      get receiver() {
        return loan.receiver
      },
      set receiver(next) {
        loan.receiver = next
      },
      mayPin: () => true,
      write: (messages) => {
        if (loan.isParked || !this.loans.has(loan)) complain('a write to a connection of the pool')
        connection.receive(messages)
        return true
      },
      cancel: () => {
        connection.isCancelled = connection.input.length > 0
        return Promise.resolve()
      },
      park: () => void (loan.isParked = this.loans.has(loan)),
      unpark: () => {
        const { isParked } = loan
        loan.isParked = false
        return isParked
      },
      again: () => (this.#idle.length > this.#waiting.size ? this.#lend(receiver) : null),
      release: (how) => this.#release(loan, how),
    }
  }
}
