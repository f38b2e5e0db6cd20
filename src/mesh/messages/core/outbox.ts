/**
 * The sending side of messages: queues for each peer, tries, deadlines and outcomes.
 *
 * The transport keeps the order of frames, and loses none while it is open. So a message is sent
 * once, and again only after the transport broke. The receiver recognises repetitions by their
 * sequence.
 *
 * Every message is tried when it is added, and two more times at intervals of 2 s. A try connects
 * to the peer if necessary. If the message was sent and the transport is still open, the
 * confirmation may be lost, so the try asks the receiver for the state of the queue instead.
 */
import { DueTimes } from './due-times.ts'
import { PART_BYTES_MAX, QUEUED_BYTES_MAX, QUEUED_MAX, TRY_INTERVAL_MS } from './options.ts'
import {
  choose,
  createQueue,
  createPeer,
  messagesOf,
  oldestOf,
  type OutgoingQueue,
  type OutgoingPeer,
  repeat,
} from './outgoing-queues.ts'
import {
  type Confirmation,
  type MessageContent,
  type MessageId,
  type MessageKind,
  type Outcome,
  type Outgoing,
} from './types.ts'

export interface Draft<Owner> extends MessageContent {
  readonly peerId: string
  readonly kind: MessageKind
  readonly queue: number
  readonly lifeMs: number
  readonly owner: Owner
}

export type OutboxEffect<Owner> =
  | {
      readonly kind: 'settled'
      readonly message: Outgoing<Owner>
      readonly outcome: Outcome
    }
  | { readonly kind: 'connect'; readonly peerId: string }
  /** Ask for the state of the queue. `sequence` belongs to the last message that was sent. */
  | {
      readonly kind: 'ask'
      readonly peerId: string
      readonly queue: number
      readonly sequence: number
      readonly from: number
    }
  /** Notify the receiver that the caller has stopped waiting for the message. */
  | { readonly kind: 'withdraw'; readonly message: Outgoing<Owner> }

/** The next bytes to send: the body of a message from `offset` to `end`. */
export interface OutgoingPart<Owner> {
  readonly message: Outgoing<Owner>
  readonly offset: number
  readonly end: number
}

export class Outbox<Owner> {
  readonly counters = { sent: 0, repeated: 0, notSent: 0 }
  readonly #peers = new Map<string, OutgoingPeer<Owner>>()
  readonly #expiries = new DueTimes<Outgoing<Owner>>()
  readonly #tries = new DueTimes<OutgoingQueue<Owner>>()
  /**
   * Counts messages of all queues together, so that a forgotten peer never sees a sequence twice.
   */
  #sequence = 0

  /** Number of messages that are not settled. */
  get size(): number {
    let messages = 0
    for (const peer of this.#peers.values()) messages += peer.messages
    return messages
  }

  /** Returns whether messages wait to be sent to the peer. */
  hasWaiting(peerId: string): boolean {
    const queues = this.#peers.get(peerId)?.queues ?? []
    return queues.some((queue) => queue !== null && queue.waiting.length > 0)
  }

  /** True when peers with an open transport have nothing left to receive or to confirm. */
  get isQuiet(): boolean {
    for (const { isOpen, queues } of this.#peers.values())
      if (
        isOpen &&
        queues.some((queue) => queue !== null && queue.waiting.length + queue.sent.length > 0)
      )
        return false
    return true
  }

  nextDeadlineMs(): number | null {
    const expiryMs = this.#expiries.nextMs()
    const tryMs = this.#tries.nextMs()
    return expiryMs === null || tryMs === null ? (expiryMs ?? tryMs) : Math.min(expiryMs, tryMs)
  }

  /** Adds a message. Returns null when too many messages wait for the peer. */
  add(nowMs: number, draft: Draft<Owner>): Outgoing<Owner> | null {
    const { peerId, kind, queue: index, body, lifeMs } = draft
    const peer = this.#peer(peerId)
    if (peer.messages >= QUEUED_MAX || peer.bytes + body.length > QUEUED_BYTES_MAX) {
      this.counters.notSent++
      return null
    }
    const queue = (peer.queues[index] ??= createQueue(peer, index))
    const message: Outgoing<Owner> = {
      peerId,
      kind,
      queue: index,
      sequence: ++this.#sequence,
      addedMs: nowMs,
      untilMs: nowMs + lifeMs,
      type: draft.type,
      form: draft.form,
      body,
      answers: draft.answers,
      failure: draft.failure,
      owner: draft.owner,
      isSent: false,
      isRepeated: false,
      firstSentTo: 0,
      isConfirmed: false,
      dueTick: 0,
      chain: null,
      previous: null,
      next: null,
    }
    message.dueTick = this.#expiries.add(message, message.untilMs)
    queue.waiting.append(message)
    if (kind === 'request') queue.asked.set(message.sequence, message)
    peer.messages++
    peer.bytes += body.length
    this.#planTry(queue, nowMs + TRY_INTERVAL_MS)
    return message
  }

  /** Returns the next part for a peer with an open transport; null when none can be sent. */
  next(peerId: string): OutgoingPart<Owner> | null {
    const peer = this.#peers.get(peerId)
    const queue = peer === undefined ? null : choose(peer)
    const message = queue?.waiting.first
    if (queue === null || message === null || message === undefined) return null
    const { offset } = queue
    const end = Math.min(message.body.length, offset + PART_BYTES_MAX)
    if (offset === 0) {
      if (message.isSent) this.counters.repeated++
      else {
        this.counters.sent++
        message.isSent = true
        message.firstSentTo = queue.peer.run
      }
    }
    if (end < message.body.length) {
      queue.offset = end
    } else {
      queue.offset = 0
      queue.waiting.remove(message)
      queue.sent.append(message)
      queue.sentBytes += end
      queue.lastSent = message.sequence
    }
    return { message, offset, end }
  }

  handleOpened(peerId: string): OutboxEffect<Owner>[] {
    const peer = this.#peer(peerId)
    peer.isOpen = true
    // Ask in any case: if the peer has restarted, its answer says so.
    return peer.queues.flatMap((queue) =>
      queue === null || queue.asked.size === 0 ? [] : [this.#question(queue)],
    )
  }

  /** Requeues unconfirmed messages, because a broken transport may have lost them. */
  handleBroken(peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    peer.isOpen = false
    for (const queue of peer.queues) if (queue !== null) repeat(queue)
  }

  handleConfirmation(peerId: string, confirmation: Confirmation): OutboxEffect<Owner>[] {
    const effects: OutboxEffect<Owner>[] = []
    const queue = this.#peers.get(peerId)?.queues[confirmation.queue]
    if (queue === null || queue === undefined) return effects
    const { upTo, failures, hasAll } = confirmation
    for (let message = queue.sent.first; message !== null && message.sequence <= upTo;) {
      const { next } = message
      this.#handleConfirmed(queue, message, failures, effects)
      message = next
    }
    // The receiver has forgotten this node, or never had the messages.
    if (hasAll === false) repeat(queue)
    return effects
  }

  /**
   * Handles a frame from process `run` of the peer. Requests begun by an earlier process are lost.
   */
  handleRun(peerId: string, run: number): OutboxEffect<Owner>[] {
    const peer = this.#peer(peerId)
    const isRestarted = peer.run !== 0 && peer.run !== run
    peer.run = run
    return isRestarted ? this.#lose(peer, ({ isConfirmed }) => isConfirmed) : []
  }

  /** Settles the request that a reply answers. Returns null if the caller has stopped waiting. */
  handleReply(
    peerId: string,
    { queue, sequence }: MessageId,
    reply: MessageContent,
  ): OutboxEffect<Owner> | null {
    const message = this.#peers.get(peerId)?.queues[queue]?.asked.get(sequence)
    if (message === undefined) return null
    this.#remove(message)
    const { failure } = reply
    return {
      kind: 'settled',
      message,
      outcome: failure === null ? { kind: 'handled', reply } : { kind: 'failed', failure },
    }
  }

  /** Stops waiting for a message. Returns no effects if it is already settled. */
  cancel(message: Outgoing<Owner>): OutboxEffect<Owner>[] {
    if (!this.#isHeld(message)) return []
    this.#remove(message)
    return message.isSent && message.kind !== 'reply' ? [{ kind: 'withdraw', message }] : []
  }

  /**
   * Fails requests to an ended process. Sends are still tried, since the peer may be restarting.
   */
  handleGone(peerId: string): OutboxEffect<Owner>[] {
    const peer = this.#peers.get(peerId)
    return peer === undefined ? [] : this.#lose(peer, ({ kind }) => kind === 'request')
  }

  /** Settles all messages for the peer with this outcome, and forgets the peer. */
  forget(peerId: string, outcome: Outcome): OutboxEffect<Owner>[] {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return []
    const effects = this.#lose(peer, () => true, outcome)
    this.#peers.delete(peerId)
    return effects
  }

  stop(): OutboxEffect<Owner>[] {
    return [...this.#peers.keys()].flatMap((peerId) => this.forget(peerId, { kind: 'stopped' }))
  }

  handleTimeout(nowMs: number): OutboxEffect<Owner>[] {
    const effects: OutboxEffect<Owner>[] = []
    for (const message of this.#expiries.takeAllDue(nowMs)) {
      const withdrawal = this.cancel(message)
      effects.push({ kind: 'settled', message, outcome: { kind: 'expired' } }, ...withdrawal)
    }
    for (const queue of this.#tries.takeAllDue(nowMs)) {
      queue.isTryDue = false
      const oldest = oldestOf(queue)
      if (oldest === null) continue
      if (oldest.addedMs + TRY_INTERVAL_MS > nowMs) {
        this.#planTry(queue, oldest.addedMs + TRY_INTERVAL_MS)
        continue
      }
      this.#planTry(queue, nowMs + TRY_INTERVAL_MS)
      effects.push(
        queue.peer.isOpen ? this.#question(queue) : { kind: 'connect', peerId: queue.peer.peerId },
      )
    }
    return effects
  }

  #peer(peerId: string): OutgoingPeer<Owner> {
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      peer = createPeer(peerId)
      this.#peers.set(peerId, peer)
    }
    return peer
  }

  #planTry(queue: OutgoingQueue<Owner>, atMs: number): void {
    if (queue.isTryDue) return
    queue.isTryDue = true
    this.#tries.add(queue, atMs)
  }

  #question(queue: OutgoingQueue<Owner>): OutboxEffect<Owner> {
    const { index, lastSent, peer } = queue
    const from = oldestOf(queue)?.sequence ?? lastSent
    return { kind: 'ask', peerId: peer.peerId, queue: index, sequence: lastSent, from }
  }

  #handleConfirmed(
    queue: OutgoingQueue<Owner>,
    message: Outgoing<Owner>,
    failures: Confirmation['failures'],
    effects: OutboxEffect<Owner>[],
  ): void {
    if (message.kind === 'request') {
      message.isConfirmed = true
      queue.sent.remove(message)
      queue.sentBytes -= message.body.length
      return
    }
    this.#remove(message)
    if (message.kind === 'reply') return
    const failed =
      failures.length === 0
        ? undefined
        : failures.find(({ sequence }) => sequence === message.sequence)
    const outcome: Outcome =
      failed === undefined ? HANDLED : { kind: 'failed', failure: failed.failure }
    effects.push({ kind: 'settled', message, outcome })
  }

  #lose(
    peer: OutgoingPeer<Owner>,
    isLost: (message: Outgoing<Owner>) => boolean,
    outcome: Outcome = { kind: 'lost' },
  ): OutboxEffect<Owner>[] {
    const effects: OutboxEffect<Owner>[] = []
    for (const message of messagesOf(peer)) {
      if (!isLost(message)) continue
      this.#remove(message)
      effects.push({ kind: 'settled', message, outcome })
    }
    return effects
  }

  #isHeld({ peerId, queue, sequence, chain }: Outgoing<Owner>): boolean {
    return chain !== null || this.#peers.get(peerId)?.queues[queue]?.asked.has(sequence) === true
  }

  /** @param message must be in the outbox */
  #remove(message: Outgoing<Owner>): void {
    const { chain, body } = message
    const peer = this.#peers.get(message.peerId) as OutgoingPeer<Owner>
    const queue = peer.queues[message.queue] as OutgoingQueue<Owner>
    if (chain === queue.sent) queue.sentBytes -= body.length
    else if (queue.waiting.first === message) queue.offset = 0
    chain?.remove(message)
    if (message.kind === 'request') queue.asked.delete(message.sequence)
    this.#expiries.delete(message, message.dueTick)
    peer.messages--
    peer.bytes -= body.length
  }
}

const HANDLED: Outcome = Object.freeze({ kind: 'handled', reply: null })
