/**
 * Decides which of a session's reads may run on a lane, and sends them on the session's own
 * connection if the lane returns them.
 *
 * The session must be plain: it has only read, and has run no stored code. A prepared statement
 * gets a pass for a second when it has just run quickly on the session's own connection.
 */
import type { Clock } from '../../../../base/time/clock.ts'
import type { ServerLink } from '../../../../engines/postgres/links/server-link.ts'
import type { StoredCode } from '../../../../engines/postgres/statements/stored-code.ts'
import { likelyTextAt } from '../../../../engines/postgres/wire/message-fields.ts'
import { cancelledBatch } from '../failures/cancelled-batch.ts'
import type { RelayMachine } from '../relay-machine.ts'
import type { Statement } from '../state/client-statements.ts'
import { TRUSTED_MS } from '../state/session-tracker.ts'
import { type LaneGroup, laneGroupOf } from './lane-group.ts'
import { BOUND_NAME_AT, isSingleRun, LaneStatement } from './lane-statement.ts'
import { type LaneRead, TICK_MS } from './lane.ts'

const PASS_MS = 1_000
/** A session with fewer quick reads within `PASS_MS` is not worth a question to its server. */
const QUICK_READS_MIN = 20

interface Pass {
  readonly statement: LaneStatement
  readonly group: LaneGroup
  readonly link: ServerLink
  readonly codeVersion: string
  readonly untilMs: number
}

export interface SessionLanesDeps {
  readonly machine: RelayMachine
  readonly code: StoredCode
  readonly clock: Clock
  /** Writes to the session's own connection. */
  readonly write: (messages: Buffer) => void
  readonly onAnswer: (answer: Buffer) => void
}

export class SessionLanes {
  readonly #deps: SessionLanesDeps
  #passes: WeakMap<Statement, Pass> | null = null
  /** Whether the session is known to be plain. Each message to its own connection ends that. */
  #isPlain = false
  /** The read that a lane has, or is about to get. */
  #away: LaneRead | null = null
  /** The statement that runs on the own connection, and may get a pass for it. */
  #candidate: Statement | null = null
  #sentMs = 0
  #quickReads = 0
  #countedSinceMs = -Infinity
  #name = ''

  constructor(deps: SessionLanesDeps) {
    this.#deps = deps
  }

  /** Sends the messages of an idle session, on a lane if they have a pass. */
  sendAlone(messages: Buffer, link: ServerLink): void {
    if (link.twins === undefined || !link.state.isPlain || !isSingleRun(messages))
      return this.send(messages)
    const { machine, clock, write } = this.#deps
    this.#name = likelyTextAt(messages, BOUND_NAME_AT, this.#name)
    const prepared = machine.statementOf(this.#name)
    const pass = prepared && this.#passes?.get(prepared)
    this.#sentMs = clock.nowMs()
    if (pass?.link === link && this.#isValid(pass)) {
      const read = { statement: pass.statement, messages, sender: this }
      if (pass.group.offer(read)) this.#away = read
      else write(messages)
    } else {
      this.send(messages)
      if (pass?.statement.isBarred(this.#sentMs) !== true) this.#candidate = prepared ?? null
    }
  }

  /** Sends messages on the own connection, behind a read that is away. */
  send(messages: Buffer): void {
    this.recall()
    this.suspend()
    this.#deps.write(messages)
  }

  /** Makes the next read use the own connection. */
  suspend(): void {
    this.#isPlain = false
    this.#candidate = null
  }

  /** Stops waiting for a lane, and sends the read on the own connection. */
  recall(): void {
    if (this.#away !== null) this.handleReturned(this.#away)
  }

  /** Fails the read that is away as cancelled. Returns false if there is none. */
  cancel(): boolean {
    const read = this.#away
    if (read === null) return false
    this.#away = null
    this.send(cancelledBatch(read.messages))
    return true
  }

  /** The own connection is gone, and a read that is away counts as lost with it. */
  handleLost(): void {
    this.#away = null
    this.suspend()
  }

  handleAnswer(read: LaneRead, answer: Buffer): void {
    if (read !== this.#away) return
    this.#away = null
    this.#deps.onAnswer(answer)
  }

  handleReturned(read: LaneRead): void {
    if (read !== this.#away) return
    this.#away = null
    this.#deps.write(read.messages)
  }

  /** All that the client has sent is answered. */
  handleQuiet(link: ServerLink): void {
    const prepared = this.#candidate
    if (prepared === null) return
    this.#candidate = null
    const { machine, clock } = this.#deps
    const nowMs = clock.nowMs()
    if (machine.completed !== 1 || nowMs - this.#sentMs > TICK_MS) return
    if (nowMs - this.#countedSinceMs > PASS_MS)
      [this.#countedSinceMs, this.#quickReads] = [nowMs, 0]
    if (++this.#quickReads >= QUICK_READS_MIN || this.#passes !== null)
      this.#grantPass(prepared, link, nowMs)
  }

  #grantPass(prepared: Statement, link: ServerLink, nowMs: number): void {
    const { machine, code, clock } = this.#deps
    const { twins, state } = link
    const { settings } = state
    if (!prepared.marks.isQuery || twins === undefined || settings === null) return
    if (code.map?.runsAnywhere(prepared.marks.names) === false) return
    const codeVersion = code.versionWithin(TRUSTED_MS)
    if (codeVersion === null || !machine.isStateKnown) {
      if (this.#quickReads === QUICK_READS_MIN) machine.askForState()
      return
    }
    this.#isPlain = machine.pin === null && machine.channels.length === 0
    this.#passes ??= new WeakMap()
    this.#passes.set(prepared, {
      statement: this.#passes.get(prepared)?.statement ?? new LaneStatement(prepared),
      group: laneGroupOf({ twins, settings, clock }, codeVersion),
      link,
      codeVersion,
      untilMs: nowMs + PASS_MS,
    })
  }

  #isValid({ statement, untilMs, codeVersion }: Pass): boolean {
    return (
      this.#isPlain &&
      this.#sentMs < untilMs &&
      !statement.isBarred(this.#sentMs) &&
      codeVersion === this.#deps.code.versionWithin(TRUSTED_MS)
    )
  }
}
