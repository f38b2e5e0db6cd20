/** The permit without which no statement is sent. Only gate.ts and exemptions.ts make one. */
import type { ReadLevel } from '../../base/core/consistency.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'

/** The commits that a read must see at one copy. */
export interface Demand {
  readonly peerId: string
  readonly level: ReadLevel
  /** It must also see all commits that are older than this. */
  readonly maxStalenessMs: number | null
  /** It must also see this position, whatever its level. Empty for none. */
  readonly after: string
}

/**
 * Why a statement may go to a copy unchecked:
 *
 * - `primary`: the copy takes the writes, or none can be behind it.
 * - `reads-nothing`: the statement is on the short list of those that show no data.
 * - `same-snapshot`: its transaction reads one snapshot, which was taken with a permit.
 * - `forwarded`: the node at which it entered had the permit, and has sent the position along.
 * - `delegated`: the peer checks its copy before the statement runs. See `DelegatedPermit`.
 */
export type Exemption = 'primary' | 'reads-nothing' | 'same-snapshot' | 'forwarded' | 'delegated'

/** The facts on which the gate has given a permit. */
interface Checks {
  readonly demand: Demand
  /** The position that the level required. Empty if it required none. */
  readonly required: string
  /** The copy lacked no commit older than this. Null without a limit on staleness. */
  readonly ageMs: number | null
  readonly epoch: number
}

/** Lets one request go to one copy. It is asked for after that request has arrived. */
export class Permit {
  readonly #peerId: string
  readonly basis: Checks | Exemption

  constructor(peerId: string, basis: Checks | Exemption) {
    this.#peerId = peerId
    this.basis = basis
  }

  isFor(peerId: string): boolean {
    return this.#peerId === peerId
  }

  /** The position that covers all that the read must see. Empty if the copy may answer as it is. */
  get position(): string {
    const { basis } = this
    return typeof basis === 'string' ? '' : laterPosition(basis.required, basis.demand.after)
  }

  /** Whether the level requires a position, besides the one that the read has brought. */
  get requiresPosition(): boolean {
    return typeof this.basis !== 'string' && this.basis.required !== ''
  }

  /** Whether it was issued for this very demand. */
  meets({ peerId, level, maxStalenessMs, after }: Demand): boolean {
    if (typeof this.basis === 'string' || !this.isFor(peerId)) return false
    const { demand } = this.basis
    return (
      demand.level === level && demand.maxStalenessMs === maxStalenessMs && demand.after === after
    )
  }
}

/** Lets a read go to a peer only through `ServerLink.writeIfLevel`, so that the peer checks it. */
export class DelegatedPermit extends Permit {
  /** The `SYSTEM/TIMELINE` of the primary with which the peer's replica must be level. */
  readonly history: string

  constructor(peerId: string, history: string) {
    super(peerId, 'delegated')
    this.history = history
  }
}
