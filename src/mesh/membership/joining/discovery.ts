/** Joins the nodes of the same cluster that answer on the local network. */
import type { FoundNode, LocalNetwork } from '../../transport/libp2p/local-network.ts'
import { background } from '../../../base/background.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'

/** Most nodes being joined at the same time. Others are found again later. */
const joinsAtOnceMax = 8
/** Interval at which the announcement is renewed if the cluster keys have changed. */
const refreshMs = 30_000

interface DiscoveryDeps {
  readonly keys: () => readonly Uint8Array[]
  readonly open: (
    keys: readonly Uint8Array[],
    onFound: (node: FoundNode) => void,
  ) => Promise<LocalNetwork>
  readonly selfPeerId: string
  readonly isMember: (peerId: string) => boolean
  /** Dials and syncs. Rejects when the node does not answer. */
  readonly join: (node: FoundNode) => Promise<void>
  readonly clock: Clock
  readonly log: Log
}

export class Discovery {
  readonly #deps: DiscoveryDeps
  readonly #joining = new Set<string>()
  #network: Promise<LocalNetwork> | null = null
  #keys: readonly Uint8Array[] = []
  #timer: Timer | null = null
  #isStopped = false
  readonly counters = { nodesFound: 0, nodesFoundJoined: 0 }

  constructor(deps: DiscoveryDeps) {
    this.#deps = deps
  }

  /** Resolves when the first query is on its way. */
  async start(): Promise<void> {
    await this.#announce()
    this.#armRefresh()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    const network = await this.#network
    await network?.stop()
  }

  /** Opens the network with the current keys, unless it has them already. */
  async #announce(): Promise<void> {
    const { keys, open } = this.#deps
    const current = keys()
    if (this.#network !== null && current === this.#keys) return
    const before = await this.#network
    await before?.stop()
    if (this.#isStopped) return
    this.#keys = current
    this.#network = open(current, (node) => background(this.#handleFound(node)))
    await this.#network
  }

  #armRefresh(): void {
    if (this.#isStopped) return
    this.#timer = this.#deps.clock.setTimer(refreshMs, () => background(this.#refresh()))
  }

  /** Never rejects. After a failure, the next refresh opens the network again. */
  async #refresh(): Promise<void> {
    try {
      await this.#announce()
    } catch (error) {
      this.#network = null
      this.#deps.log.warn({ err: error }, 'announcing this node on the local network failed')
    }
    this.#armRefresh()
  }

  async #handleFound(node: FoundNode): Promise<void> {
    const { selfPeerId, isMember, join, log } = this.#deps
    const { peerId, addresses } = node
    const isKnown = peerId === selfPeerId || isMember(peerId) || this.#joining.has(peerId)
    if (isKnown || this.#isStopped || this.#joining.size >= joinsAtOnceMax) return
    this.#joining.add(peerId)
    this.counters.nodesFound++
    try {
      await join(node)
      this.counters.nodesFoundJoined++
      log.info(
        { peerId, addresses },
        `joined ${addresses[0] ?? peerId}, found on the local network`,
      )
    } catch (error) {
      log.debug({ peerId, addresses, err: error }, 'a node on the local network did not answer')
    } finally {
      this.#joining.delete(peerId)
    }
  }
}
