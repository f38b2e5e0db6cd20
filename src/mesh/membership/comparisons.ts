/**
 * Keeps state that all members share, such as keys and users, the same everywhere. Two members
 * compare it when they connect, and a random pair does so now and then.
 */
import { jittered, type Random, randomInteger } from '../../base/core/random.ts'
import { background } from '../../base/background.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import { ROUND_MS_MAX } from './ask-members.ts'

/** Interval of the comparisons that repair differences missed at the start of a connection. */
const intervalMs = 30_000

/** Connections up to which each new one starts a comparison. */
export const COMPARED_CONNECTIONS = 16

/**
 * Whether this node compares its state with a peer that has just connected. The smaller PeerId
 * starts. In a large mesh only a random share does, because a member that joins or returns connects
 * to all others, and learns nothing more from the hundredth comparison than from the first few.
 */
export function comparesOnConnect(
  selfId: string,
  peerId: string,
  { mesh, random }: { readonly mesh: Pick<Mesh, 'connectedPeers'>; readonly random: Random },
): boolean {
  if (selfId >= peerId) return false
  const connections = mesh.connectedPeers().length
  return connections <= COMPARED_CONNECTIONS || random() * connections < COMPARED_CONNECTIONS
}

export interface ComparisonDeps {
  readonly self: { readonly peerId: string }
  readonly mesh: Pick<Mesh, 'onConnection' | 'connectedPeers'>
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

interface SharedState {
  /** Names the state in the log. */
  readonly name: string
  readonly counters: { comparisons: number; comparisonFailures: number }
  /** Returns false while this node has nothing to compare. */
  readonly exists?: () => boolean
  /** Updates both the local node and the peer. */
  readonly reconcile: (peerId: string, signal: AbortSignal) => Promise<unknown>
}

export class Comparisons {
  readonly #deps: ComparisonDeps
  readonly #state: SharedState
  #timer: Timer | null = null
  #isStopped = false

  constructor(deps: ComparisonDeps, state: SharedState) {
    this.#deps = deps
    this.#state = state
  }

  start(): void {
    const { mesh, self } = this.#deps
    mesh.onConnection(({ peerId, kind }) => {
      if (kind === 'opened' && comparesOnConnect(self.peerId, peerId, this.#deps))
        background(this.compare(peerId))
    })
    this.#arm()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Never rejects. */
  async compare(peerId: string): Promise<void> {
    const { name, counters, exists, reconcile } = this.#state
    if (this.#isStopped || exists?.() === false) return
    try {
      await reconcile(peerId, AbortSignal.timeout(ROUND_MS_MAX))
      counters.comparisons++
    } catch (error) {
      counters.comparisonFailures++
      this.#deps.log.debug({ peerId, err: error }, `comparing ${name} failed`)
    }
  }

  #arm(): void {
    const { clock, random, mesh } = this.#deps
    this.#timer = clock.setTimer(jittered(random, intervalMs), () => {
      const peers = mesh.connectedPeers()
      const chosen = peers[randomInteger(random, peers.length)]
      if (chosen !== undefined) background(this.compare(chosen))
      if (!this.#isStopped) this.#arm()
    })
  }
}
