/**
 * gossipsub for the two topics of a mesh. Messages are signed by their author's identity key
 * (StrictSign) and carry an `Announcement` (members) or a `LoadSnapshot` (load) of
 * membership.proto.
 */
import { gossipsub, StrictSign, TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import type { GossipSub, GossipSubComponents, Message } from '@chainsafe/libp2p-gossipsub'
import type { MeshCounters } from './counters.ts'
import type { PeerAdmission } from './handshake/admission.ts'

export type GossipTopic = 'members' | 'load'
/** Whether a message is passed on. `keep`: it is valid, but all members have it already. */
export type GossipVerdict = 'accept' | 'keep' | 'ignore' | 'reject'
/**
 * Judges a message before it is passed on, so it must answer at once. `from` is the PeerId whose
 * signature was verified, and `via` the peer on whose connection the message arrived.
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
 * Time between two heartbeats of gossipsub, which by default wake up an idle node each second. They
 * repair lost messages, and so do the digest syncs of the membership.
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
    // An author sends to all its peers at once, so in a mesh of up to 129 nodes every member has a
    // message after one hop. Forwarding only makes up for broken connections. With the default of 6
    // to 12 peers, each node would handle every message about ten times.
    D: 3,
    Dlo: 2,
    Dhi: 5,
    Dout: 1,
    Dscore: 2,
    // Piggybacked updates and digest syncs repair what gossip misses, so few peers need IHAVE
    // announcements. With the defaults that was a fifth of an idle node's work.
    Dlazy: 2,
    gossipFactor: 0.05,
    heartbeatInterval: upkeepMs,
    // IDONTWANT saves bandwidth on large messages. For each of these small ones it would wake up
    // several peers, mostly to cancel a copy that they never meant to send.
    idontwantMinDataSize: Infinity,
    // Each tag would be a write to the peer store, and libp2p's redialling is not used.
    tagMeshPeers: false,
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    allowedTopics: Object.values(GOSSIP_TOPICS),
    // Without a cheap message id, each duplicate costs a signature check of 320 µs.
    fastMsgIdFn: fastMessageId,
    scoreParams: {
      // The default score greylists more than about ten nodes that share an address.
      IPColocationFactorWeight: 0,
      decayInterval: upkeepMs,
      // A restarted node has forgotten its peers' backoffs. By default its grafts then score -160,
      // and those peers drop its gossip.
      behaviourPenaltyWeight: 0,
      behaviourPenaltyDecay: 0.01,
    },
    // An RPC may hold many messages; the validator checks the size of each.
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

/** Identifies a message before it is verified: the signature covers all other fields. */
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
  /** Null for a client, which takes no part in gossip. */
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
   * Sets gossipsub's explicit peers, which get every relayed message. Otherwise a hub would relay
   * to five of its leaves, and the others have nobody else to hear it from.
   */
  setExplicitPeers(peerIds: readonly string[]): void {
    if (this.#deps.service === null) return
    // The class has this field in public, but its interface lacks it.
    const { direct } = this.#deps.service as GossipSub & { readonly direct: Set<string> }
    direct.clear()
    for (const peerId of peerIds) direct.add(peerId)
  }

  /** The peers that get a message directly from `publish`. */
  subscribers(topic: GossipTopic): string[] {
    return this.#deps.service?.getSubscribers(GOSSIP_TOPICS[topic]).map(String) ?? []
  }

  /** Resolves when the message is on its way to the subscribers, if there are any. */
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
