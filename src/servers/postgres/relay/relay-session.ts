/**
 * A session on a database of PostgreSQL servers: relays messages to the server that fits. The
 * client keeps its session when the server behind it changes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type {
  LinkLoss,
  LinkReceiver,
  ServerLink,
} from '../../../engines/postgres/links/server-link.ts'
import type { Access } from '../../../engines/engine.ts'
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import type { ClientSession, SessionDeps } from '../session.ts'
import { greet } from './greetings.ts'
import type { LinkSource } from './link-source.ts'
import { FATE_REPORTS, fateOf, isRollback } from './lost-work.ts'
import { SessionAccess } from './session-access.ts'
import type { LostBatches } from './refusals.ts'
import { RelayMachine } from './relay-machine.ts'
import { fatal, reportOf, ServerRefusal, SHUTDOWN_CODES } from './report.ts'
import { SentMessages, statementsIn } from './sent-messages.ts'
import { startSettingsOf } from './start-settings.ts'
import { type StatementObserver, StatementRuns } from './statement-runs.ts'
import { cancelledError } from '../../../engines/engine-errors.ts'

/** After a server has failed, a session waits this long for another one. */
const RECOVERY_MS = 10_000
const RETRY_MS = 100
const RERUNS_MAX = 2
/** Makes the server refuse hidden writes, such as a view that calls a writing function. */
const READ_ONLY = ['default_transaction_read_only', 'on'] as const

export class RelaySession implements ClientSession, LinkReceiver {
  readonly #deps: SessionDeps
  readonly #source: LinkSource
  readonly #runs: StatementRuns
  readonly #machine: RelayMachine
  readonly #access: SessionAccess
  readonly #closed = new AbortController()
  readonly #sent = new SentMessages()
  #link: ServerLink | null = null
  #isParked = false
  #isPinned = false
  /** Messages that cannot be sent yet. */
  readonly #waiting: Buffer[] = []
  /** True while the link is being prepared for messages, so it must not be parked. */
  #isPumping = false
  /** Settles once the work that a lost server left unfinished is dealt with. */
  #recovery: Promise<void> | null = null
  /** Called when the link is ready for the client's messages, or lost. */
  #wake: (() => void) | null = null
  #whenIdle: (() => void) | null = null
  /** Cancels the search for a connection. */
  #search: AbortController | null = null
  #isClientPaused = false
  #hasBegun = false
  /** When the server of the session failed; null once it has another. */
  #failedAtMs: number | null = null
  #reruns = 0
  /** The error for a lost transaction that the client has not been sent yet. */
  #lostTransaction: ReportFields | null = null

  /** `observer` receives the client's statements when they end. */
  constructor(deps: SessionDeps, source: LinkSource, observer: StatementObserver | null = null) {
    this.#deps = deps
    this.#source = source
    this.#access = new SessionAccess({
      source,
      rights: deps.rights,
      clock: deps.inspection.clock,
      textsOf: (messages) => this.#textsOf(messages),
    })
    const { clock } = deps.inspection
    this.#runs = new StatementRuns(observer === null ? null : { clock, observer })
    const settings = startSettingsOf(deps.login.settings)
    this.#machine = new RelayMachine(
      deps.rights?.writes === false ? new Map([...settings, READ_ONLY]) : settings,
      this.#runs,
    )
  }

  /** The client's `application_name`. */
  get application(): string {
    return this.#machine.reportedSettings.application
  }

  async begin(): Promise<Readonly<Record<string, string>>> {
    this.#isPumping = true
    const reported = await greet(this.#deps, this.#source.statements, {
      reportedSettings: this.#machine.reportedSettings,
      connect: async () => this.#connect(await this.#access.find(Buffer.alloc(0), true)),
      giveUp: () => this.#search?.abort(),
    })
    this.#hasBegun = true
    this.#isPumping = false
    if (this.#link !== null) this.#settle()
    return reported
  }

  receive(messages: Buffer): void {
    // Copy the bytes: the connection reuses them, and they may be resent if the server is lost.
    const copy = Buffer.from(messages)
    if (this.#isParked) this.#unpark()
    const isReady = this.#link !== null && !this.#isPumping && this.#machine.isReady
    if (isReady && this.#access.fits(copy, this.#machine.isIdle)) this.#forward(copy)
    else {
      this.#waiting.push(copy)
      if (!this.#isPumping) void this.#pump()
    }
  }

  #unpark(): void {
    this.#isParked = false
    if (this.#link?.unpark() === false) this.#link = null
  }

  #forward(messages: Buffer): void {
    const link = this.#link as ServerLink
    this.#sent.add(messages)
    if (!link.write(this.#machine.toServer(messages))) {
      this.#isClientPaused = true
      this.#deps.output.setReading(false)
    }
    if (this.#machine.isQuiet) this.#settle()
  }

  handleData(chunk: Buffer): void {
    const { endedBatches } = this.#machine
    const messages = this.#machine.toClient(chunk)
    // Drop the partial response of a server that is stopping: another one can send all of it.
    const isCutOff =
      this.#machine.fatalError !== null && this.#machine.endedBatches === endedBatches
    if (messages.length > 0 && !(isCutOff && !this.#sent.isAnswered)) {
      this.#sent.isAnswered = true
      if (!this.#deps.output.write(messages)) this.#link?.pause()
    }
    if (this.#machine.isQuiet) this.#settle()
  }

  /** Decides what comes next once the server has answered everything. */
  #settle(): void {
    const machine = this.#machine
    this.#sent.clear()
    if (machine.isTerminated) this.#deps.output.end()
    if (machine.isTerminated) return
    const next = machine.next()
    if (next !== null) {
      this.#link?.write(next)
      return
    }
    this.#wake?.()
    if (!machine.isIdle) return
    this.#reruns = 0
    this.#access.handleIdle()
    this.#whenIdle?.()
    if (!this.#isPumping && !this.#updatePin()) {
      this.#isParked = true
      this.#link?.park()
    }
  }

  /** Pins or unpins the connection. Returns whether the session needs it pinned. */
  #updatePin(): boolean {
    const { pin } = this.#machine
    if (pin === null) {
      if (this.#isPinned) this.#link?.unpin()
      this.#isPinned = false
    } else if (!this.#isPinned) {
      this.#isPinned = this.#link?.pin() === true
      if (!this.#isPinned)
        this.#end(
          fatal(
            '53300',
            `too many sessions keep a server connection for themselves; this one needs it for ${pin}`,
            'Use what ends with the transaction, or raise ?connections= in the URL of the database.',
          ),
        )
    }
    return pin !== null
  }

  /** Sends the queued messages one chunk at a time, and pauses the client meanwhile. */
  async #pump(): Promise<void> {
    const { output } = this.#deps
    this.#isPumping = true
    output.setReading(false)
    for (;;) {
      await this.#recovery
      const waiting = this.#waiting.shift()
      if (waiting === undefined || this.#closed.signal.aborted) break
      const messages = this.#withoutRefused(waiting)
      if (messages.length === 0) continue
      try {
        await this.#untilReady()
        await this.#connect(await this.#access.find(messages, this.#machine.isIdle))
        this.#forward(messages)
      } catch (error) {
        output.write(this.#machine.refusals.refuse(messages, reportOf(error)))
      }
    }
    this.#isPumping = false
    output.setReading(!this.#isClientPaused)
    if (this.#link !== null && this.#machine.isQuiet) this.#settle()
  }

  /** Answers messages of a transaction that is lost, and of batches that were refused. */
  #withoutRefused(messages: Buffer): Buffer {
    const { output } = this.#deps
    const { refusals } = this.#machine
    const lost = this.#lostTransaction
    this.#lostTransaction = null
    if (lost !== null && !isRollback(this.#textsOf(messages))) {
      output.write(refusals.refuse(messages, lost))
      return messages.subarray(messages.length)
    }
    if (!refusals.isActive) return messages
    const { answer, rest } = refusals.skip(messages)
    if (answer.length > 0) output.write(answer)
    return rest
  }

  #textsOf(messages: Buffer): string[] {
    return statementsIn(messages, (name) => this.#machine.textOf(name))
  }

  /** Waits for the relay's own queries to end: only then is the session known to be idle. */
  async #untilReady(): Promise<void> {
    while (this.#link !== null && !this.#machine.isReady) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      this.#wake = null
    }
  }

  /** Makes a connection ready for the next messages. @throws MeshError */
  async #connect(access: Access): Promise<void> {
    const machine = this.#machine
    if (machine.isIdle && !this.#isPinned) {
      const isOther = this.#access.use(access)
      if (isOther || this.#link?.fits?.() === false) {
        this.#link?.release('clean')
        this.#link = null
      }
    }
    while (this.#link === null || !machine.isReady) {
      if (this.#link === null) await this.#take(access)
      else await this.#untilReady()
    }
    if (machine.setUpError !== null) {
      this.#link.release('dirty')
      this.#link = null
      throw new ServerRefusal(machine.setUpError)
    }
    if (this.#hasBegun) this.#report()
  }

  /** Reports to the client the settings that differ on its new connection. */
  #report(): void {
    const reports = this.#machine.reportedSettings.takeReports()
    if (reports.length === 0) return
    const messages = new ServerMessages()
    for (const [name, value] of reports) messages.parameterStatus(name, value)
    this.#deps.output.write(messages.take())
  }

  /** Takes a connection. After a failure it waits for a server. @throws MeshError */
  async #take(access: Access): Promise<void> {
    this.#search = new AbortController()
    const signal = AbortSignal.any([this.#search.signal, this.#closed.signal])
    for (;;) {
      try {
        this.#link = await this.#source.take({ access, receiver: this, signal })
        break
      } catch (error) {
        const { inspection } = this.#deps
        const failedMs = inspection.clock.nowMs() - (this.#failedAtMs ?? -Infinity)
        if (signal.aborted) throw cancelledError()
        if (failedMs > RECOVERY_MS) throw error
      }
      // The next `take` reports an abort.
      await sleep(RETRY_MS, undefined, { signal }).catch(() => undefined)
    }
    this.#search = null
    const first = this.#machine.attach(this.#link.state)
    if (first !== null) this.#link.write(first)
    if (this.#failedAtMs !== null) this.#handleMoved()
    this.#failedAtMs = null
  }

  #handleMoved(): void {
    const { inspection, login } = this.#deps
    inspection.publish({
      type: 'session-moved',
      atWallMs: inspection.clock.wallMs(),
      reason: `A PostgreSQL client's session on ${login.database} continues on another server connection, because the earlier one ended.`,
      peerId: null,
      database: login.database,
      table: null,
    })
  }

  handleLost(loss: LinkLoss): void {
    const machine = this.#machine
    const { pin, isInTransaction, isStateUnknown, fatalError } = machine
    const { isAnswered } = this.#sent
    this.#link = null
    this.#isParked = false
    const batches = machine.handleLost()
    if (loss === 'taken') return
    const lostState = pin ?? (isStateUnknown && isAnswered ? 'its last settings' : null)
    if (loss === 'idle') this.#end(IDLE)
    else if (fatalError !== null && !SHUTDOWN_CODES.has(fatalError['C'])) this.#end(fatalError)
    else if (lostState !== null) this.#end(lostWith(lostState))
    else {
      this.#failedAtMs ??= this.#deps.inspection.clock.nowMs()
      const statements = this.#sent.take()
      if (batches.ended > 0 || batches.isOpen) {
        this.#recovery = this.#recover(batches, { statements, isInTransaction, isAnswered })
        if (!this.#isPumping) void this.#pump()
      } else if (isInTransaction) this.#lostTransaction = FATE_REPORTS.undone
      this.#wake?.()
    }
  }

  /** Reruns reads on another server, or reports to the client what was lost. */
  async #recover(
    batches: LostBatches,
    lost: {
      readonly statements: Buffer | null
      readonly isInTransaction: boolean
      readonly isAnswered: boolean
    },
  ): Promise<void> {
    const { statements: messages } = lost
    const statements = messages === null ? null : this.#textsOf(messages)
    const fate = await fateOf({ ...lost, statements }, this.#source.statements)
    this.#recovery = null
    if (fate === 'rerun' && messages !== null && this.#reruns++ < RERUNS_MAX) {
      this.#runs.handleLost(undefined)
      this.#waiting.unshift(messages)
    } else {
      const report = FATE_REPORTS[fate === 'unknown' ? 'unknown' : 'undone']
      this.#runs.handleLost(report['C'])
      this.#deps.output.write(this.#machine.refusals.answer(batches, report))
    }
  }

  #end(report: ReportFields): void {
    this.#closed.abort()
    this.#runs.handleLost(report['C'])
    this.#deps.output.end(new ServerMessages().error(report).take())
  }

  isQuiet(): boolean {
    return this.#machine.isQuiet
  }

  handleDrained(): void {
    if (this.#isClientPaused) {
      this.#isClientPaused = false
      if (!this.#isPumping) this.#deps.output.setReading(true)
    }
    this.#link?.resume()
  }

  cancel(): void {
    this.#search?.abort()
    if (!this.#machine.isQuiet) this.#link?.cancel()
  }

  async drain(signal: AbortSignal): Promise<void> {
    if (this.#machine.isIdle && !this.#isPumping) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle = resolve
    signal.addEventListener('abort', () => resolve(), { once: true })
    await promise
  }

  close(): void {
    this.#closed.abort()
    this.#runs.handleLost(null)
    const isClean = this.#machine.isIdle
    this.#link?.release(isClean ? (this.#isPinned ? 'dirty' : 'clean') : 'broken')
    this.#link = null
    this.#wake?.()
  }
}

const IDLE = fatal(
  '57P05',
  'the session has kept a server connection for too long without using it, and others wait for one',
  'Commit or roll back as soon as the work is done.',
)

function lostWith(lostState: string): ReportFields {
  return fatal(
    '57P01',
    `the PostgreSQL server behind this session ended the connection, and ${lostState} with it`,
    'Connect again.',
  )
}
