/**
 * Runs the machines for messages: carries their frames on channels to peers, calls handlers, and
 * reports outcomes to callers.
 */
import { randomInteger, type Random } from '../../base/core/random.ts'
import { background, guarded } from '../../base/background.ts'
import { Inbox, type Incoming } from './core/inbox.ts'
import { Outbox, type Draft, type OutboxEffect } from './core/outbox.ts'
import { SEND_LIFE_MS } from './core/options.ts'
import { PeerRuns } from './core/runs.ts'
import {
  type Confirmation,
  type MessageKind,
  queueOf,
  type MessageFailure,
  type Outcome,
  type Outgoing,
  priorityOf,
} from './core/types.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { PeerStreams } from '../../base/streams/streams.ts'
import {
  decodeMessagesFrame,
  encodeConfirmation,
  encodeMessage,
  encodeQuestion,
  encodeWithdrawal,
  MESSAGE_FRAME_BYTES_MAX,
  MESSAGES_PROTOCOL,
  type MessagesFrame,
} from './wire/codec.ts'
import { PeerChannels } from '../transport/peer-channels.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'

/** The result of a handler. */
export interface Answer {
  readonly form: number
  readonly body: Uint8Array
  readonly failure: MessageFailure | null
}

/** Receives the outcome, once. `isSent`: the peer may have received the message. */
export type Settle = (outcome: Outcome, isSent: boolean) => void
export type OutgoingDraft = Omit<Draft<Settle>, 'answers' | 'failure'>

export interface MessageDriverDeps {
  readonly selfPeerId: string
  readonly streams: PeerStreams
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Handles a message without throwing. Returns null to leave it to the next process. */
  readonly handle: (message: Incoming) => Answer | Promise<Answer> | null
}

const RUN_BOUND = 2 ** 48
/** Maximum bytes of confirmations and questions that wait for one peer. */
const QUEUED_BYTES_MAX = 8 << 20
/**
 * No caller waits for the confirmation of a request or a reply, and sending each one would double
 * the writes and wake-ups of a request. So a few small ones are confirmed together.
 */
const LATE_CONFIRMATION = { afterMs: 20, frames: 16, frameBytesMax: 1_024 } as const

export class MessageDriver {
  readonly #deps: MessageDriverDeps
  readonly #channels: PeerChannels
  readonly #run: number
  readonly #runs = new PeerRuns()
  readonly #outbox = new Outbox<Settle>()
  readonly #inbox: Inbox
  readonly #timer: MachineTimer
  readonly #counters = { malformed: 0, stale: 0 }
  #isConfirming = false
  #lateTimer: Timer | null = null
  /** The frames that wait for a late confirmation. */
  #lateFrames = 0
  #isStopped = false

  constructor(deps: MessageDriverDeps) {
    const { streams, clock, random, log } = deps
    this.#deps = deps
    this.#run = 1 + randomInteger(random, RUN_BOUND - 1)
    this.#inbox = new Inbox(this.#run)
    this.#timer = new MachineTimer(clock, this.#outbox, (nowMs) =>
      this.#perform(this.#outbox.handleTimeout(nowMs)),
    )
    this.#channels = new PeerChannels({
      protocol: MESSAGES_PROTOCOL,
      streams,
      clock,
      log,
      frameBytesMax: MESSAGE_FRAME_BYTES_MAX,
      queuedBytesMax: QUEUED_BYTES_MAX,
      onFrame: (peerId, frame) => this.#receive(peerId, frame),
      onOpened: (peerId) => {
        this.#perform(this.#outbox.handleOpened(peerId))
        this.#pump(peerId)
      },
      onRoom: (peerId) => this.#pump(peerId),
      onBroken: (peerId, side) => {
        if (side === 'out') this.#outbox.handleBroken(peerId)
      },
    })
  }

  get counters() {
    return {
      ...this.#counters,
      ...this.#outbox.counters,
      ...this.#inbox.counters,
      waiting: this.#outbox.size,
    }
  }

  async start(): Promise<void> {
    await this.#channels.start()
  }

  /** Sends a message. Returns null when too many messages wait for the peer. */
  post(draft: OutgoingDraft): Outgoing<Settle> | null {
    return this.#add({ ...draft, answers: null, failure: null })
  }

  /** Cancels a message without calling its `Settle`. */
  cancel(message: Outgoing<Settle>): void {
    this.#perform(this.#outbox.cancel(message))
  }

  /** Sends waiting messages to a returned peer at once, instead of at their next try. */
  handleSeen(peerId: string): void {
    if (this.#outbox.hasWaiting(peerId)) this.#pump(peerId)
  }

  /** Handles the end of the peer's process, or its departure from the mesh. */
  handleGone(peerId: string): void {
    this.#perform(this.#outbox.handleGone(peerId))
    this.#inbox.running(peerId).forEach(withdraw)
  }

  handleForgotten(peerId: string): void {
    this.#perform(this.#outbox.forget(peerId, { kind: 'lost' }))
  }

  /** True when no open transport has anything to send or to be confirmed. */
  get isQuiet(): boolean {
    return this.#outbox.isQuiet
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
    this.#lateTimer?.cancel()
    this.#channels.stop()
    this.#perform(this.#outbox.stop())
  }

  #add(draft: Draft<Settle>): Outgoing<Settle> | null {
    const message = this.#outbox.add(this.#deps.clock.nowMs(), draft)
    if (message === null) return null
    this.#timer.rearm()
    this.#pump(draft.peerId)
    return message
  }

  /** Sends waiting messages to the peer while the transport has room. */
  #pump(peerId: string): void {
    const isSelf = peerId === this.#deps.selfPeerId
    while (isSelf || this.#channels.hasRoom(peerId)) {
      const part = this.#outbox.next(peerId)
      if (part === null) return
      this.#transmit(peerId, encodeMessage(this.#run, part.message, part))
    }
    this.#channels.connect(peerId)
  }

  #transmit(peerId: string, frame: Uint8Array): void {
    if (peerId !== this.#deps.selfPeerId) this.#channels.send(peerId, frame)
    else queueMicrotask(guarded(() => this.#receive(peerId, frame)))
  }

  #receive(peerId: string, bytes: Uint8Array): void {
    const frame = decodeMessagesFrame(bytes)
    if (frame === null) {
      this.#counters.malformed++
      return
    }
    const { run } = frame
    const state = this.#runs.handleFrame(peerId, run)
    if (state === 'ended') {
      this.#counters.stale++
      return
    }
    if (state !== 'current') {
      this.#inbox.running(peerId).forEach(withdraw)
      this.#perform(this.#outbox.handleRun(peerId, run))
    }
    this.#handleFrame(peerId, frame, bytes.length)
  }

  #handleFrame(peerId: string, frame: MessagesFrame, frameBytes: number): void {
    switch (frame.kind) {
      case 'message':
        this.#begin(this.#inbox.handlePart(peerId, frame.part))
        if (frameBytes > LATE_CONFIRMATION.frameBytesMax) this.#confirmSoon()
        else this.#confirmInTime(frame.part.kind)
        return
      case 'confirmation':
        if (frame.confirmation.run !== this.#run) return
        this.#perform(this.#outbox.handleConfirmation(peerId, frame.confirmation))
        this.#pump(peerId)
        return
      case 'question': {
        const { confirmation } = this.#inbox.answer(peerId, frame.question)
        this.#confirm(peerId, confirmation)
        return
      }
      case 'withdrawal':
        withdraw(this.#inbox.withdraw(peerId, frame.id))
        return
      case 'unknown':
    }
  }

  /** Calls the handlers of a queue, up to the first one that returns a promise. */
  #begin(first: Incoming | null): void {
    for (let message = first; message !== null; message = this.#inbox.next(message.incomingQueue)) {
      if (message.kind === 'reply') {
        this.#handleReply(message)
        continue
      }
      const answer =
        message.refusal === null
          ? this.#deps.handle(message)
          : { form: 0, body: NO_BYTES, failure: message.refusal }
      if (answer === null) this.#inbox.hold(message)
      else if (answer instanceof Promise) background(this.#finishLater(message, answer))
      else this.#finish(message, answer)
    }
  }

  async #finishLater(message: Incoming, answer: Promise<Answer>): Promise<void> {
    this.#finish(message, await answer)
    this.#begin(this.#inbox.next(message.incomingQueue))
    this.#confirmInTime(message.kind)
  }

  #finish(message: Incoming, { form, body, failure }: Answer): void {
    this.#inbox.finish(message, failure)
    if (message.kind !== 'request' || this.#isStopped) return
    const { peerId, run, queue, sequence } = message
    const reply = {
      peerId,
      kind: 'reply',
      queue: queueOf(priorityOf(queue), 'reply'),
      type: '',
      form,
      body,
      answers: { run, queue, sequence },
      failure,
      lifeMs: SEND_LIFE_MS,
      owner: ignore,
    } as const
    // Report the dropped reply at once, so that the sender does not wait for it.
    if (this.#add(reply) === null)
      this.#add({ ...reply, form: 0, body: NO_BYTES, failure: REPLY_DROPPED })
  }

  #handleReply(reply: Incoming): void {
    const { peerId, answers } = reply
    if (answers?.run !== this.#run) return
    const effect = this.#outbox.handleReply(peerId, answers, reply)
    if (effect !== null) this.#perform([effect])
  }

  #confirmInTime(kind: MessageKind): void {
    const mayWait = kind === 'request' || kind === 'reply'
    if (!mayWait || ++this.#lateFrames > LATE_CONFIRMATION.frames) return this.#confirmSoon()
    this.#lateTimer ??= this.#deps.clock.setTimer(LATE_CONFIRMATION.afterMs, () => {
      this.#lateTimer = null
      this.#confirmSoon()
    })
  }

  /** Schedules one confirmation for all messages handled in this turn of the event loop. */
  #confirmSoon(): void {
    if (this.#isConfirming) return
    this.#isConfirming = true
    setImmediate(
      guarded(() => {
        this.#isConfirming = false
        this.#lateFrames = 0
        if (this.#isStopped) return
        for (const { peerId, confirmation } of this.#inbox.takeConfirmations())
          this.#confirm(peerId, confirmation)
      }),
    )
  }

  #confirm(peerId: string, confirmation: Confirmation): void {
    for (const frame of encodeConfirmation(this.#run, confirmation)) this.#transmit(peerId, frame)
  }

  #perform(effects: ReadonlyArray<OutboxEffect<Settle>>): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'settled':
          effect.message.owner(effect.outcome, effect.message.isSent)
          break
        case 'connect':
          this.#pump(effect.peerId)
          break
        case 'ask':
          this.#transmit(effect.peerId, encodeQuestion(this.#run, effect))
          break
        case 'withdraw': {
          const { message } = effect
          this.#transmit(message.peerId, encodeWithdrawal(this.#run, message))
        }
      }
    }
  }
}

const NO_BYTES = new Uint8Array(0)
const REPLY_DROPPED: MessageFailure = Object.freeze({
  code: 'ERR_MESSAGE_UNCONFIRMED',
  message:
    'the request was handled, but its reply was dropped: too many replies wait for this node',
  nextStep: 'Send fewer requests at the same time, or ask for smaller replies.',
  isHandled: true,
})
const ignore: Settle = () => undefined

function withdraw(message: Incoming | null): void {
  if (message === null) return
  message.isWithdrawn = true
  message.onWithdrawn?.()
}
