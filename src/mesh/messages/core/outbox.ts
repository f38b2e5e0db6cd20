/**
 * The sending side of messages: lines for each peer, tries, deadlines and outcomes.
 *
 * The transport keeps the order of frames, and loses none while it is open. So a message is sent
 * once, and again only after the transport broke. The receiver recognises repetitions by their
 * sequence.
 *
 * Every message is tried when it is added, and two more times at intervals of 2 s. A try connects
 * to the peer if necessary. If the message was sent and the transport is still open, the
 * confirmation may be lost, so the try asks the receiver for the state of the line instead.
 */
import { DueTimes } from './due-times.ts'
import { PART_BYTES_MAX, QUEUED_BYTES_MAX, QUEUED_MAX, TRY_INTERVAL_MS } from './options.ts'
import {
  choose,
  createLine,
  createPeer,
  messagesOf,
  oldestOf,
  type OutgoingLine,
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
  readonly line: number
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
  /** Ask for the state of the line. `sequence` belongs to the last message that was sent. */
  | {
      readonly kind: 'ask'
      readonly peerId: string
      readonly line: number
      readonly sequence: number
      readonly from: number
    }
  /** Tell the receiver that the caller has stopped waiting for the message. */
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
  readonly #tries = new DueTimes<OutgoingLine<Owner>>()
  /**
   * Counts messages of all lines together, so that a forgotten peer never sees a sequence twice.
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
    const lines = this.#peers.get(peerId)?.lines ?? []
    return lines.some((line) => line !== null && line.waiting.length > 0)
  }

  /** True when peers with an open transport have nothing left to receive or to confirm. */
  get isQuiet(): boolean {
    for (const { isOpen, lines } of this.#peers.values())
      if (
        isOpen &&
        lines.some((line) => line !== null && line.waiting.length + line.sent.length > 0)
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
    const { peerId, kind, line: index, body, lifeMs } = draft
    const peer = this.#peer(peerId)
    if (peer.messages >= QUEUED_MAX || peer.bytes + body.length > QUEUED_BYTES_MAX) {
      this.counters.notSent++
      return null
    }
    const line = (peer.lines[index] ??= createLine(peer, index))
    const message: Outgoing<Owner> = {
      peerId,
      kind,
      line: index,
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
      before: null,
      behind: null,
    }
    message.dueTick = this.#expiries.add(message, message.untilMs)
    line.waiting.append(message)
    if (kind === 'request') line.asked.set(message.sequence, message)
    peer.messages++
    peer.bytes += body.length
    this.#planTry(line, nowMs + TRY_INTERVAL_MS)
    return message
  }

  /** Returns the next part for a peer with an open transport; null when none can be sent. */
  next(peerId: string): OutgoingPart<Owner> | null {
    const peer = this.#peers.get(peerId)
    const line = peer === undefined ? null : choose(peer)
    const message = line?.waiting.first
    if (line === null || message === null || message === undefined) return null
    const { offset } = line
    const end = Math.min(message.body.length, offset + PART_BYTES_MAX)
    if (offset === 0) {
      if (message.isSent) this.counters.repeated++
      else {
        this.counters.sent++
        message.isSent = true
        message.firstSentTo = line.peer.run
      }
    }
    if (end < message.body.length) {
      line.offset = end
    } else {
      line.offset = 0
      line.waiting.remove(message)
      line.sent.append(message)
      line.sentBytes += end
      line.lastSent = message.sequence
    }
    return { message, offset, end }
  }

  handleOpened(peerId: string): OutboxEffect<Owner>[] {
    const peer = this.#peer(peerId)
    peer.isOpen = true
    // Ask in any case: if the peer has restarted, its answer says so.
    return peer.lines.flatMap((line) =>
      line === null || line.asked.size === 0 ? [] : [this.#question(line)],
    )
  }

  /** Puts unconfirmed messages back in line, because a broken transport may have lost them. */
  handleBroken(peerId: string): void {
    const peer = this.#peers.get(peerId)
    if (peer === undefined) return
    peer.isOpen = false
    for (const line of peer.lines) if (line !== null) repeat(line)
  }

  handleConfirmation(peerId: string, confirmation: Confirmation): OutboxEffect<Owner>[] {
    const effects: OutboxEffect<Owner>[] = []
    const line = this.#peers.get(peerId)?.lines[confirmation.line]
    if (line === null || line === undefined) return effects
    const { upTo, failures, hasAll } = confirmation
    for (let message = line.sent.first; message !== null && message.sequence <= upTo;) {
      const { behind } = message
      this.#handleConfirmed(line, message, failures, effects)
      message = behind
    }
    // The receiver has forgotten this node, or never had the messages.
    if (hasAll === false) repeat(line)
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
    { line, sequence }: MessageId,
    reply: MessageContent,
  ): OutboxEffect<Owner> | null {
    const message = this.#peers.get(peerId)?.lines[line]?.asked.get(sequence)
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
    for (const line of this.#tries.takeAllDue(nowMs)) {
      line.isTryDue = false
      const oldest = oldestOf(line)
      if (oldest === null) continue
      if (oldest.addedMs + TRY_INTERVAL_MS > nowMs) {
        this.#planTry(line, oldest.addedMs + TRY_INTERVAL_MS)
        continue
      }
      this.#planTry(line, nowMs + TRY_INTERVAL_MS)
      effects.push(
        line.peer.isOpen ? this.#question(line) : { kind: 'connect', peerId: line.peer.peerId },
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

  #planTry(line: OutgoingLine<Owner>, atMs: number): void {
    if (line.isTryDue) return
    line.isTryDue = true
    this.#tries.add(line, atMs)
  }

  #question(line: OutgoingLine<Owner>): OutboxEffect<Owner> {
    const { index, lastSent, peer } = line
    const from = oldestOf(line)?.sequence ?? lastSent
    return { kind: 'ask', peerId: peer.peerId, line: index, sequence: lastSent, from }
  }

  #handleConfirmed(
    line: OutgoingLine<Owner>,
    message: Outgoing<Owner>,
    failures: Confirmation['failures'],
    effects: OutboxEffect<Owner>[],
  ): void {
    if (message.kind === 'request') {
      message.isConfirmed = true
      line.sent.remove(message)
      line.sentBytes -= message.body.length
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

  #isHeld({ peerId, line, sequence, chain }: Outgoing<Owner>): boolean {
    return chain !== null || this.#peers.get(peerId)?.lines[line]?.asked.has(sequence) === true
  }

  /** @param message must be in the outbox */
  #remove(message: Outgoing<Owner>): void {
    const { chain, body } = message
    const peer = this.#peers.get(message.peerId) as OutgoingPeer<Owner>
    const line = peer.lines[message.line] as OutgoingLine<Owner>
    if (chain === line.sent) line.sentBytes -= body.length
    else if (line.waiting.first === message) line.offset = 0
    chain?.remove(message)
    if (message.kind === 'request') line.asked.delete(message.sequence)
    this.#expiries.delete(message, message.dueTick)
    peer.messages--
    peer.bytes -= body.length
  }
}

const HANDLED: Outcome = Object.freeze({ kind: 'handled', reply: null })
