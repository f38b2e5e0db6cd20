/** Refuses denied peers, and counts and reports inbound connections that fail their handshake. */
import type { Clock } from '../../../../base/time/clock.ts'
import type { Log } from '../../../../base/log.ts'
import { isIdentityRefusal } from '../../identity/guarded-noise.ts'
import type { MeshCounters } from '../counters.ts'
import { isSelfDial } from '../connections/dial-error.ts'
import { isSettledInvitation } from './invitations.ts'
import { isOtherUserRefusal } from './own-user-only.ts'
import { type Knock, strangerReason } from './stranger.ts'
import type { Caller } from './caller.ts'

/**
 * Time between two warnings: a caller that fails a hundred times a second must not fill the log.
 */
const warningIntervalMs = 60_000

type RefusalReason = keyof MeshCounters['refused']

const texts: Readonly<Record<RefusalReason, string>> = {
  version: 'from nodes of another wire version',
  cluster: 'from nodes of another cluster (another --cluster label)',
  key: 'without a cluster key that this node holds',
  user: 'from other Unix users, who need a cluster key (rdb keys:generate, then rdb invite)',
  denied: 'from denied peers',
  junk: 'whose handshake was not finished (the caller gave up, stalled or is not a node)',
}

export interface PeerAdmissionDeps {
  readonly clock: Clock
  readonly log: Log
  readonly counters: MeshCounters
}

export class PeerAdmission {
  isAllowed: (peerId: string) => boolean = () => true
  isMemberHost: (host: string) => boolean = () => false
  readonly #deps: PeerAdmissionDeps
  #warnedAtMs = -Infinity
  /** Refusals since the last warning. */
  readonly #unreported = new Map<RefusalReason, number>()
  #lastKnock: Knock | null = null

  constructor(deps: PeerAdmissionDeps) {
    this.#deps = deps
  }

  /** Whether the peer is denied; counts it if so. */
  isDenied(peerId: string): boolean {
    if (this.isAllowed(peerId)) return false
    this.#deps.counters.denied++
    return true
  }

  /** Stores a refused dialler's unauthenticated description of itself, for the next warning. */
  handleKnock(knock: Knock): void {
    this.#lastKnock = knock
  }

  /** Counts a failed handshake. Warns at once, then at most once a minute, with the sums since. */
  handleFailedHandshake(error: unknown, caller: Caller): void {
    if (isSettledInvitation(error) || caller.sent === 'packet-check' || isSelfDial(error)) return
    if (isIdentityRefusal(error)) return
    const { clock, log, counters } = this.#deps
    const refusal = reasonOf(error)
    counters.handshakesFailed++
    counters.refused[refusal]++
    if (refusal === 'junk' && this.#isRoutine(caller)) return
    this.#unreported.set(refusal, (this.#unreported.get(refusal) ?? 0) + 1)
    const nowMs = clock.nowMs()
    if (nowMs - this.#warnedAtMs < warningIntervalMs) return
    const since = [...this.#unreported]
    log.warn(
      {
        err: error,
        handshakesFailed: counters.handshakesFailed,
        since: Object.fromEntries(since),
        lastKnock: this.#lastKnock,
      },
      `Refused inbound connections: ${since.map(([reason, count]) => `${count} ${texts[reason]}`).join('; ')}. The last came from ${caller.host ?? 'an unknown address'}.`,
    )
    this.#warnedAtMs = nowMs
    this.#unreported.clear()
  }

  /**
   * Members and load balancers check the port without sending anything. A member also gives up its
   * handshake when it stops, when this node answers late, or when it has dialled itself.
   */
  #isRoutine({ sent, host }: Caller): boolean {
    return sent === 'nothing' || (sent === 'handshake' && host !== null && this.isMemberHost(host))
  }
}

function reasonOf(error: unknown): RefusalReason {
  if (error instanceof Error && error.name === 'ConnectionInterceptedError') return 'denied'
  if (isOtherUserRefusal(error)) return 'user'
  return strangerReason(error) ?? 'junk'
}
