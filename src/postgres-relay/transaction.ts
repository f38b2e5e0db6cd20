/**
 * What the relay has decided for a client's current transaction, or its last. A change makes a new
 * value. Whether a block is open at a server is for that server to say.
 */
import type { StayReason } from '../queries/routing/core/stay-reasons.ts'
import type { RouteHints } from '../sql/hints.ts'
import type { KeptTime } from './blocks/kept-time.ts'
import { FAILED_BLOCK, type ReopenedBlock } from './failures/client-block.ts'
import type { Wishes } from './request.ts'

type Hints = Partial<RouteHints>

/** The decisions that the requests of a transaction may change. */
export interface Decisions {
  /** Those of its first request. Later requests can only raise the level. */
  readonly wishes: Wishes
  /**
   * Set for a block that was placed like a read, and runs at a replica only what lets it leave
   * (blocks/block-rules.ts).
   */
  readonly movable: 'may-write' | 'read-only' | null
  /** Set for a block that may write, wherever it runs. */
  readonly mayWrite: boolean
  /** Why it needs a particular server, if it does. */
  readonly reason: StayReason
  /** Set while a read-only block goes on at the primary after it has read `now()` on a replica. */
  readonly keptTime: KeptTime | null
}

/** `block` has the steps that open the client's block on its next connection. */
type Stage =
  /** It is at the session's server, or has yet to begin. */
  | { readonly stage: 'placed'; readonly block: null }
  /** Its block has left a replica, and is to go on at the primary. */
  | { readonly stage: 'moving'; readonly block: ReopenedBlock }
  /** Its block has failed without a server. It is `untold` until the client has got that error. */
  | { readonly stage: 'lost' | 'untold'; readonly block: ReopenedBlock }

export type Transaction = Decisions &
  Stage & {
    /** The hints that its reads are held to. They stay one object while they stay the same. */
    readonly level: Hints
  }

const PLACED: Stage = { stage: 'placed', block: null }
const strongOf = new WeakMap<Hints, Hints>()

/** Holds a session's transaction, and is the only one to replace it. */
export class Current {
  #transaction: Transaction
  readonly #readsAsSession: () => boolean

  /** `readsAsSession` tells whether a block that may write has the level of its session. */
  constructor(readsAsSession: () => boolean = () => false) {
    this.#readsAsSession = readsAsSession
    this.#transaction = begun({ hints: {}, isExplaining: false }, PLACED)
  }

  get transaction(): Transaction {
    return this.#transaction
  }

  /** Whether reads must see every commit, because the transaction may write what it has read. */
  get isStrict(): boolean {
    return this.#transaction.level !== this.#transaction.wishes.hints
  }

  /** A lost block stays so until a server has ended it. */
  begin(wishes: Wishes): void {
    this.#transaction = begun(wishes, this.#transaction)
  }

  change(changes: Partial<Decisions>): void {
    const changed = { ...this.#transaction, ...changes }
    const { hints } = changed.wishes
    const isStrict = changed.mayWrite && !this.#readsAsSession()
    this.#transaction = { ...changed, level: isStrict ? strong(hints) : hints }
  }

  place(): void {
    if (this.#transaction.block !== null) this.#enter(PLACED)
  }

  move(block: ReopenedBlock): void {
    this.#enter({ stage: 'moving', block })
  }

  lose(stage: 'lost' | 'untold' = 'lost'): void {
    this.#enter({ stage, block: FAILED_BLOCK })
  }

  #enter(stage: Stage): void {
    this.#transaction = { ...this.#transaction, ...stage }
  }
}

function begun(wishes: Wishes, { stage, block }: Stage): Transaction {
  const [level, reason] = [wishes.hints, 'needs-server']
  return {
    wishes,
    level,
    movable: null,
    mayWrite: false,
    reason,
    keptTime: null,
    stage,
    block,
  } as Transaction
}

function strong(hints: Hints): Hints {
  let level = strongOf.get(hints)
  if (level === undefined) strongOf.set(hints, (level = { ...hints, consistency: 'strong' }))
  return level
}
