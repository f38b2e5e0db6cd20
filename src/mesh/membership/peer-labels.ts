/**
 * Decides which members have their own metric series. Their number is bounded, because every label
 * value costs storage wherever the metrics are scraped.
 */
import {
  asNumber,
  gaugeBy,
  type MetricUnit,
  type ReadDefinition,
} from '../../base/metrics/definition.ts'
import type { MemberView } from './views.ts'

export const LABELLED_PEERS_MAX = 256
export const PEER_LABEL = 'peer: its displayed name, for at most 256 known members.'

export interface Site {
  readonly datacenter: string
  readonly rack: string
}

type KnownMember = Pick<MemberView, 'name'> & {
  readonly record: Site & { readonly peerId: string }
}

interface Entry {
  readonly name: string
  readonly site: Site
  readonly isLabelled: boolean
}

/** A peer keeps its series until it leaves or is forgotten, however many join later. */
export class PeerLabels {
  readonly #max: number
  /** Called with a name whose series must be dropped. */
  readonly #onGone: (name: string) => void
  readonly #known = new Map<string, Entry>()
  #labelled = 0

  constructor({
    max = LABELLED_PEERS_MAX,
    onGone,
  }: {
    readonly max?: number
    readonly onGone: (name: string) => void
  }) {
    this.#max = max
    this.#onGone = onGone
  }

  /** Number of known members without series. */
  get unlabelled(): number {
    return this.#known.size - this.#labelled
  }

  /** Null for a peer without series. */
  name(peerId: string): string | null {
    const entry = this.#known.get(peerId)
    return entry?.isLabelled === true ? entry.name : null
  }

  /** Null for an unknown peer. */
  site(peerId: string): Site | null {
    return this.#known.get(peerId)?.site ?? null
  }

  handlePresent({ name, record: { peerId, datacenter, rack } }: KnownMember): void {
    const before = this.#known.get(peerId)
    const isLabelled = before?.isLabelled ?? this.#labelled < this.#max
    if (before?.isLabelled === true && before.name !== name) this.#onGone(before.name)
    if (before === undefined && isLabelled) this.#labelled++
    this.#known.set(peerId, { name, site: { datacenter, rack }, isLabelled })
  }

  handleGone(peerId: string): void {
    const entry = this.#known.get(peerId)
    if (entry === undefined) return
    this.#known.delete(peerId)
    if (!entry.isLabelled) return
    this.#labelled--
    this.#onGone(entry.name)
  }

  /**
   * Updates the labels from all known members and returns the members with series. This node and
   * members that left have none.
   */
  update(members: readonly MemberView[]): MemberView[] {
    const present = members.filter(({ local, state }) => !local && state !== 'left')
    const peerIds = new Set(present.map(({ record }) => record.peerId))
    // Departed members first, because they make room.
    for (const peerId of this.#known.keys()) if (!peerIds.has(peerId)) this.handleGone(peerId)
    for (const [peerId, { isLabelled }] of this.#known)
      if (!isLabelled && this.#labelled < this.#max) this.#known.delete(peerId)
    for (const member of present) this.handlePresent(member)
    return present.filter(({ record }) => this.#known.get(record.peerId)?.isLabelled)
  }
}

/** A gauge with a series for each labelled peer. */
export function ofPeers<Peer extends Pick<MemberView, 'name'>>(
  name: string,
  help: string,
  read: (peer: Peer) => number | boolean | null,
  unit?: MetricUnit,
): ReadDefinition<{ readonly peers: readonly Peer[] }> {
  return gaugeBy(
    name,
    ['peer'],
    `${help} ${PEER_LABEL}`,
    function* ({ peers }) {
      for (const peer of peers) {
        const value = asNumber(read(peer))
        if (value !== null) yield [{ peer: peer.name }, value]
      }
    },
    unit,
  )
}
