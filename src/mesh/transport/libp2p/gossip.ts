/**
 * Configures gossipsub for the mesh's two topics. The topic `members` carries an `Announcement`,
 * and `load` carries a `LoadSnapshot` (see membership.proto). The author signs each message with
 * its identity key (StrictSign).
 */
import { gossipsub, StrictSign, TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import type { GossipSub, GossipSubComponents, Message } from '@chainsafe/libp2p-gossipsub'
import type { MeshCounters } from './counters.ts'
import type { PeerAdmission } from './handshake/admission.ts'

export type GossipTopic = 'members' | 'load'
/**
 * What to do with a received gossip message. Only `accept` forwards it to other peers. `keep` means
 * that it is valid, but need not be forwarded because all members already have it.
 */
export type GossipVerdict = 'accept' | 'keep' | 'ignore' | 'reject'
/**
 * Handles a gossip message and decides whether it is forwarded, so it must be synchronous. `from`
 * is the message's verified author, and `via` is the peer that delivered it.
 */
export type GossipHandler = (from: string, bytes: Uint8Array, via: string) => GossipVerdict

/** gossipsub topics by their short names. */
export const GOSSIP_TOPICS: Readonly<Record<GossipTopic, string>> = Object.freeze({
  members: '/reedbase/members/1',
  load: '/reedbase/load/1',
})

/** Start of the protocol name of every gossipsub version. */
export const GOSSIP_PROTOCOL_PREFIX = '/meshsub/'

const mib = 1 << 20
/**
 * Interval of gossipsub's heartbeat, which recovers lost messages. The default would wake an idle
 * node every second. A longer one is safe, because the membership protocol's periodic sync also
 * recovers lost updates.
 */
const upkeepMs = 5_000

const verdicts: Readonly<Record<GossipVerdict, TopicValidatorResult>> = {
  accept: TopicValidatorResult.Accept,
  keep: TopicValidatorResult.Ignore,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject,
}

export function createGossipService(): (components: GossipSubComponents) => GossipSub {
  return gossipsub({
    globalSignaturePolicy: StrictSign,
    fallbackToFloodsub: false,
    doPX: false,
    // Forward each message to only about 3 peers. The author sends it to all its peers directly, so
    // in a mesh of up to 129 nodes every member has it after one hop, and forwarding only covers
    // broken connections. With the default of 6 to 12 peers, each node would handle every message
    // about ten times.
    D: 3,
    Dlo: 2,
    Dhi: 5,
    Dout: 1,
    Dscore: 2,
    // Send IHAVE announcements to few peers only: the membership protocol already recovers updates
    // that gossip misses. With the defaults, IHAVE was a fifth of an idle node's work.
    Dlazy: 2,
    gossipFactor: 0.05,
    heartbeatInterval: upkeepMs,
    // Disable IDONTWANT, which only pays off for large messages. For our small messages it would
    // wake several peers, mostly to cancel a duplicate that they were not going to send.
    idontwantMinDataSize: Infinity,
    // Do not tag peers: each tag is a write to the peer store, and we do not use libp2p's
    // redialling, which the tags control.
    tagMeshPeers: false,
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    allowedTopics: Object.values(GOSSIP_TOPICS),
    // Drop duplicates by a cheap id first. Otherwise each would cost a signature check of 320 µs.
    fastMsgIdFn: fastMessageId,
    scoreParams: {
      // Do not penalise peers that share an IP address. By default, gossipsub greylists them once
      // there are more than about ten.
      IPColocationFactorWeight: 0,
      decayInterval: upkeepMs,
      // Disable the behaviour penalty. A restarted node has forgotten its peers' backoff periods,
      // so it sends GRAFT too early. By default the peers would score it -160 and drop its gossip.
      behaviourPenaltyWeight: 0,
      behaviourPenaltyDecay: 0.01,
    },
    // One gossipsub RPC may hold many messages, so this limit is high. The topic validator limits
    // the size of each message.
    maxInboundDataLength: 2 * mib,
    maxOutboundBufferSize: 4 * mib,
    maxInboundStreams: 4,
    maxOutboundStreams: 4,
    maxTopicBytesPerPeer: 16 * 1024,
    decodeRpcLimits: {
      maxSubscriptions: 64,
      maxMessages: 1_000,
      maxIhaveMessageIDs: 5_000,
      maxIwantMessageIDs: 5_000,
      maxIdontwantMessageIDs: 512,
      maxControlMessages: 1_000,
      maxPeerInfos: 16,
    },
  })
}

/**
 * Returns a cheap id by which gossipsub drops duplicates before it verifies their signature. The
 * payload is left out of the id, because the signature already depends on it.
 */
export function fastMessageId(message: {
  readonly from?: Uint8Array
  readonly seqno?: Uint8Array
  readonly signature?: Uint8Array
}): string {
  return [message.from, message.seqno, message.signature]
    .map((bytes = new Uint8Array(0)) =>
      Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1'),
    )
    .join('|')
}

export interface GossipDeps {
  /** The gossipsub service; null in client mode, which takes no part in gossip. */
  readonly service: GossipSub | null
  readonly counters: MeshCounters
  readonly admission: PeerAdmission
  readonly bytesMax: number
}

export class Gossip {
  readonly handlers = new Map<GossipTopic, GossipHandler>()
  readonly #deps: GossipDeps

  constructor(deps: GossipDeps) {
    this.#deps = deps
  }

  start(): void {
    const { service, counters } = this.#deps
    if (service === null) return
    for (const topic of ['members', 'load'] as const) {
      service.topicValidators.set(GOSSIP_TOPICS[topic], (via, message) => {
        const verdict = this.#judge(topic, message, via.toString())
        counters.gossipReceived += 1
        if (verdict === 'ignore') counters.gossipIgnored += 1
        if (verdict === 'reject') counters.gossipRejected += 1
        return verdicts[verdict]
      })
      service.subscribe(GOSSIP_TOPICS[topic])
    }
  }

  /**
   * Sets gossipsub's explicit peers, to which it forwards every message. A hub lists its leaves
   * (application nodes that connect only to hubs) here. Otherwise gossipsub would forward to at
   * most five of them, and the other leaves would miss the message.
   */
  setExplicitPeers(peerIds: readonly string[]): void {
    if (this.#deps.service === null) return
    // `direct` is a public field of gossipsub's class, but its TypeScript interface omits it.
    const { direct } = this.#deps.service as GossipSub & { readonly direct: Set<string> }
    direct.clear()
    for (const peerId of peerIds) direct.add(peerId)
  }

  /** Returns the connected peers that subscribe to the topic. `publish` sends to each directly. */
  subscribers(topic: GossipTopic): string[] {
    return this.#deps.service?.getSubscribers(GOSSIP_TOPICS[topic]).map(String) ?? []
  }

  /** Gossips a message. Resolves once it is being sent, even if the topic has no subscribers. */
  async publish(topic: GossipTopic, bytes: Uint8Array): Promise<void> {
    const { service, counters, bytesMax } = this.#deps
    try {
      if (bytes.length > bytesMax)
        throw new RangeError(
          `A gossip message of ${bytes.length} bytes exceeds the limit of ${bytesMax}.`,
        )
      if (service === null) return
      await service.publish(GOSSIP_TOPICS[topic], bytes)
      counters.gossipPublished += 1
    } catch (error) {
      counters.gossipPublishFailures += 1
      throw error
    }
  }

  #judge(topic: GossipTopic, message: Message, via: string): GossipVerdict {
    const { admission, bytesMax } = this.#deps
    if (message.type !== 'signed' || message.data.length > bytesMax) return 'reject'
    const from = message.from.toString()
    const handler = this.handlers.get(topic)
    return handler === undefined || admission.isDenied(from)
      ? 'ignore'
      : handler(from, message.data, via)
  }
}
