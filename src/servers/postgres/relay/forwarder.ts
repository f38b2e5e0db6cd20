/** Moves messages between a client and the server connection that its session has at the moment. */
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import type { LostBatches } from './batches.ts'
import { type MessageTexts, NO_BYTES, opensPortal, textsIn } from './client-batches.ts'
import { MovableBlock } from './failures/client-block.ts'
import { lostWith } from './failures/lost-work.ts'
import { ReplicaAnswer } from './failures/replica-answer.ts'
import { SentMessages } from './failures/sent-messages.ts'
import type { SessionParts } from './session-parts.ts'

export class Forwarder {
  readonly #parts: SessionParts
  readonly sent = new SentMessages()
  readonly replicaBlock = new MovableBlock()
  readonly #replicaAnswer = new ReplicaAnswer()
  /** Called when the link is ready for the client's messages, or lost. */
  #wake: (() => void) | null = null
  #whenIdle: (() => void) | null = null

  constructor(parts: SessionParts) {
    this.#parts = parts
  }

  /** Whether the client's messages have to wait for the server's answer, or for its end. */
  isBusy(): boolean {
    const { machine, link, session, guard } = this.#parts
    if (!machine.isReady || machine.isHolding || machine.errors.fatal !== null) return true
    if (machine.isBatchOpen)
      return link.isOnReplica && !this.sent.isAnswered && this.sent.isPreparation
    return (
      (link.isOnReplica || session.delivery.block !== null || guard !== null) && !machine.isQuiet
    )
  }

  /** Waits until the connection takes messages, or is lost. */
  async untilReady(): Promise<void> {
    while (this.#parts.link.current !== null && this.isBusy()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      this.#wake = null
    }
  }

  wake(): void {
    this.#wake?.()
  }

  /** Waits for the end of the current transaction, at most until the signal aborts. */
  async untilIdle(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle = resolve
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
  }

  toServer(messages: Buffer): void {
    const { machine } = this.#parts
    this.sent.add(messages, machine.isInTransaction)
    this.#write(machine.toServer(messages))
    this.settleIfQuiet()
  }

  #write(messages: Buffer): void {
    const { link, session, output } = this.#parts
    if (link.current?.write(messages) !== false) return
    session.isLinkFull = true
    output.setReading(false)
  }

  /** Reads the client again, because the connection that was full has room, or is gone. */
  resumeClient(): void {
    const { session, output } = this.#parts
    if (!session.isLinkFull) return
    session.isLinkFull = false
    output.setReading(session.readsClient)
  }

  /** Passes the server's bytes on. Returns a replica's refusal, which the client has not seen. */
  toClient(chunk: Buffer): ReportFields | null {
    const { link, machine } = this.#parts
    const { sent } = this
    if (!link.isOnReplica || sent.isEmpty || sent.isAnswered) {
      this.#pass(chunk)
      return null
    }
    const answer = this.#replicaAnswer.push(chunk, machine.isBatchOpen || machine.isHolding)
    if (!Buffer.isBuffer(answer)) return answer
    if (sent.isPreparation) this.#passDescription(answer)
    else this.#pass(answer)
    return null
  }

  /** Gives the client the answer with the refusal, right after `toClient` has returned that. */
  passRefusal(): void {
    this.sent.isAnswered = true
    this.#pass(this.#replicaAnswer.take())
  }

  #pass(chunk: Buffer): void {
    if (chunk.length === 0) return
    const { machine, output, link } = this.#parts
    const messages = machine.toClient(chunk)
    if (messages.length > 0) {
      this.sent.isAnswered = true
      if (!output.write(messages)) link.current?.pause()
    }
    const due = machine.takeDue()
    if (due !== null) {
      this.#write(due)
      this.wake()
    }
    this.settleIfQuiet()
  }

  /** A prepared statement follows the session, so the rest of its batch can run elsewhere. */
  #passDescription(chunk: Buffer): void {
    const { link, machine } = this.#parts
    this.#pass(chunk)
    if (chunk.length > 0 && this.#replicaAnswer.isDescription)
      link.current?.write(machine.endPreparation())
    this.wake()
  }

  /** Decides what comes next if the server has answered everything. */
  settleIfQuiet(): void {
    const { machine, link, session, output } = this.#parts
    if (link.current === null || !machine.isQuiet) return
    if (!this.sent.isEmpty) this.#handleAnswered()
    if (machine.isTerminated) return output.end()
    const next = machine.next()
    if (next !== null) link.current.write(next)
    if (!machine.isReady) return
    this.wake()
    if (!machine.isIdle) return
    this.#whenIdle?.()
    // The caller that waits comes before the client's next messages.
    if (!session.needsLink || link.isWanted) link.park()
    if (session.needsLink) link.unpark(false)
  }

  #handleAnswered(): void {
    const { machine, link, session, source } = this.#parts
    const { isFailed, isInTransaction, completed } = machine
    session.delivery.handleAnswered(isFailed)
    if (link.isOnReplica && isInTransaction)
      this.replicaBlock.add({
        texts: this.sentTexts(),
        kindsOf: (sql) => source.statements.known([sql]),
        completed,
        opensPortal: opensPortal(this.sent.messages ?? NO_BYTES),
        isFailed,
      })
    else if (link.isOnReplica) this.replicaBlock.clear()
    this.sent.clear()
  }

  textsOf(messages: Buffer): MessageTexts {
    return textsIn(messages, (name) => this.#parts.machine.textOf(name))
  }

  /** The SQL that the server has got since it was last quiet; null if it is not known. */
  sentTexts(): readonly string[] | null {
    const { messages } = this.sent
    return messages === null ? null : this.textsOf(messages).run
  }

  /** Forgets the connection. Returns the batches that the client still waits for. */
  detach(): LostBatches {
    this.#parts.link.forget()
    this.resumeClient()
    this.sent.clear()
    this.#replicaAnswer.clear()
    return this.#parts.machine.handleLost()
  }

  /** Gives the connection up in the middle of its work, which the server rolls back. */
  abandon(): void {
    if (this.#parts.listening.needsLink) this.end(lostWith('LISTEN'))
    this.#parts.link.release('broken')
    this.detach()
  }

  /** Closes the client's connection, after the error if there is one. */
  end(report: ReportFields | null): void {
    const { session, link, runs, output } = this.#parts
    session.close()
    link.stop()
    runs.handleLost(report?.['C'] ?? null)
    output.end(report === null ? undefined : new ServerMessages().error(report).take())
  }
}
