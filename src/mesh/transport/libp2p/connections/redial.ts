/**
 * Keeps connections to the chosen members. libp2p's own keep-alive gives up after five retries, so
 * this retries without end: with exponential backoff and jitter, one dial to a peer at a time and a
 * bounded number of dials at once.
 */
import type { Random } from '../../../../base/core/random.ts'
import { background } from '../../../../base/background.ts'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import type { Log } from '../../../../base/log.ts'
import { toError } from '../../../../base/errors.ts'
import type { Link } from '../../../membership/core/topology.ts'
import { choosePeers } from './choose-peers.ts'

export interface PeerAddresses {
  readonly peerId: string
  readonly multiaddrs: readonly string[]
  /** Default `hubs`. */
  readonly link?: Link
}

export interface RedialDeps {
  readonly self: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly connectionsMax: number
  readonly baseMs: number
  readonly maxMs: number
  readonly isConnected: (peerId: string) => boolean
  /** Rejects when the dial fails. */
  readonly dial: (peer: PeerAddresses) => Promise<unknown>
}

interface Target {
  peer: PeerAddresses
  failures: number
  /** False until the member has been connected. */
  isRedial: boolean
  timer: Timer | null
  dialling: boolean
}

const parallelDialsMax = 16
/** Failed dials in a row after which a member counts as out of reach. */
const outOfReachFailures = 3

/**
 * First dials in a large mesh are spread over this time per member, at most over two seconds. A new
 * member that everybody dials at once is busy with handshakes, and so is everybody else. A node
 * that has something to send to a member connects at once.
 */
const firstDialSpreadMsPerMember = 25
const firstDialSpreadMsMax = 2_000
/** Spread dials begin after this time, in which the news of the member reaches everybody. */
const firstDialPauseMs = 100
/** Largest number of members for which first dials are not spread. */
const dialledAtOnceMax = 8

export class Redial {
  readonly #deps: RedialDeps
  readonly #targets = new Map<string, Target>()
  #known = new Map<string, PeerAddresses>()
  /** The number of members, without those that are dialled only on demand. */
  #linked = 0
  #dialling = 0
  /** Redials wait until then, because a dial has just found another member gone. */
  #pausedUntilMs = -Infinity
  #stopped = false

  constructor(deps: RedialDeps) {
    this.#deps = deps
  }

  /** Addresses of any member, chosen or not. */
  addresses(peerId: string): PeerAddresses | null {
    return this.#known.get(peerId) ?? null
  }

  /** Whether the connection to the peer stays open even when it is unused. */
  isChosen(peerId: string): boolean {
    return this.#targets.has(peerId)
  }

  setMembers(members: readonly PeerAddresses[]): void {
    if (this.#stopped) return
    const { self } = this.#deps
    this.#known = new Map(
      members.filter(({ peerId }) => peerId !== self).map((member) => [member.peerId, member]),
    )
    this.#choose()
  }

  #choose(): void {
    const { self, connectionsMax } = this.#deps
    const linkedBy = (...links: Link[]): string[] =>
      [...this.#known.values()]
        .filter(({ link = 'hubs' }) => links.includes(link))
        .map(({ peerId }) => peerId)
    const [hubs, spokes] = [linkedBy('hubs'), linkedBy('spoke', 'forwarding')]
    // A leaf that reaches no hub turns to the other leaves, which may relay its queries.
    const isCutOff =
      hubs.length === 0 &&
      spokes.every((peerId) => (this.#targets.get(peerId)?.failures ?? 0) >= outOfReachFailures)
    this.#linked = isCutOff ? this.#known.size : hubs.length + spokes.length
    const bounded = choosePeers(self, isCutOff ? linkedBy('on-demand') : hubs, connectionsMax)
    const chosen = new Set([...spokes, ...bounded])
    for (const [peerId, target] of this.#targets) {
      if (chosen.has(peerId)) continue
      target.timer?.cancel()
      this.#targets.delete(peerId)
    }
    for (const peer of this.#known.values()) {
      if (!chosen.has(peer.peerId)) continue
      const target = this.#targets.get(peer.peerId)
      if (target === undefined) this.#add(peer)
      else this.#update(target, peer)
    }
  }

  handleOpened(peerId: string): void {
    const target = this.#targets.get(peerId)
    if (target === undefined) return
    const wasOutOfReach = target.failures >= outOfReachFailures
    target.failures = 0
    target.timer?.cancel()
    target.timer = null
    if (wasOutOfReach) this.#choose()
  }

  handleClosed(peerId: string): void {
    const target = this.#targets.get(peerId)
    if (target === undefined) return
    target.isRedial = true
    this.#schedule(target, this.#firstDelayMs(peerId) + this.#baseMs * this.#deps.random())
  }

  stop(): void {
    this.#stopped = true
    for (const target of this.#targets.values()) target.timer?.cancel()
    this.#targets.clear()
  }

  get #spreadMs(): number {
    const members = this.#linked
    return members <= dialledAtOnceMax
      ? 0
      : Math.min(firstDialSpreadMsMax, firstDialSpreadMsPerMember * members)
  }

  /**
   * Redials are spread like first dials. When many members die at once, dialling them all again and
   * again would take the CPU that reporting their failure needs.
   */
  get #baseMs(): number {
    return Math.max(this.#deps.baseMs, this.#spreadMs)
  }

  #add(peer: PeerAddresses): void {
    const target: Target = { peer, failures: 0, isRedial: false, timer: null, dialling: false }
    this.#targets.set(peer.peerId, target)
    if (this.#deps.isConnected(peer.peerId)) return
    const spreadMs = this.#spreadMs
    const firstMs = this.#firstDelayMs(peer.peerId)
    // The larger PeerId dials only after the time over which the smaller one spreads its dials.
    const turnMs = spreadMs * ((firstMs > 0 ? 1 : 0) + this.#deps.random())
    this.#schedule(target, firstMs + (spreadMs > 0 ? Math.max(firstDialPauseMs, turnMs) : 0))
  }

  #update(target: Target, peer: PeerAddresses): void {
    const hasMoved = peer.multiaddrs.join() !== target.peer.multiaddrs.join()
    target.peer = peer
    if (!hasMoved || target.dialling || this.#deps.isConnected(peer.peerId)) return
    // The failures were at its former address.
    target.failures = 0
    this.#schedule(target, this.#firstDelayMs(peer.peerId))
  }

  /** The smaller PeerId dials at once and the other waits, so that both rarely dial together. */
  #firstDelayMs(peerId: string): number {
    return this.#deps.self < peerId ? 0 : this.#deps.baseMs * (0.5 + this.#deps.random())
  }

  #schedule(target: Target, delayMs: number): void {
    if (this.#stopped) return
    target.timer?.cancel()
    target.timer = this.#deps.clock.setTimer(delayMs, () => {
      target.timer = null
      background(this.#dial(target))
    })
  }

  #isWanted(target: Target): boolean {
    const { peerId } = target.peer
    return !this.#stopped && this.#targets.get(peerId) === target && !this.#deps.isConnected(peerId)
  }

  async #dial(target: Target): Promise<void> {
    if (target.dialling || !this.#isWanted(target)) return
    if (this.#dialling >= parallelDialsMax) {
      this.#schedule(target, this.#deps.baseMs * (0.5 + this.#deps.random()))
      return
    }
    if (target.isRedial && this.#deps.clock.nowMs() < this.#pausedUntilMs) {
      this.#schedule(target, this.#baseMs * (1 + this.#deps.random()))
      return
    }
    target.dialling = true
    this.#dialling += 1
    let failure: unknown = null
    try {
      await this.#deps.dial(target.peer)
    } catch (error) {
      failure = error
    }
    this.#dialling -= 1
    target.dialling = false
    if (!this.#isWanted(target)) return
    if (target.failures === 0) this.#pausedUntilMs = this.#deps.clock.nowMs() + this.#spreadMs
    target.failures += 1
    const delayMs = backoffMs(target.failures, { ...this.#deps, baseMs: this.#baseMs })
    if (failure !== null)
      this.#deps.log.debug(
        {
          peerId: target.peer.peerId,
          failures: target.failures,
          delayMs: Math.round(delayMs),
          error: toError(failure).message,
        },
        'Dial failed; waiting before the next.',
      )
    this.#schedule(target, delayMs)
    if (target.failures === outOfReachFailures) this.#choose()
  }
}

/** Returns a random 50 to 100 % of `baseMs` × 2^(failures − 1), which is capped at `maxMs`. */
export function backoffMs(
  failures: number,
  { baseMs, maxMs, random }: Pick<RedialDeps, 'baseMs' | 'maxMs' | 'random'>,
): number {
  const ceilingMs = Math.min(maxMs, baseMs * 2 ** Math.min(30, Math.max(0, failures - 1)))
  return ceilingMs * (0.5 + random() / 2)
}
