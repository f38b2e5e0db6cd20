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
import { IDENTITY_QUERY } from './lane-set-up.ts'
import { BOUND_NAME_AT, isSingleRun, LaneStatement } from './lane-statement.ts'
import { type LaneRead, TICK_MS } from './lane.ts'

const PASS_MS = 1_000
/** A session with fewer quick reads within `PASS_MS` is not worth a question to its server. */
const QUICK_READS_MIN = 20

interface Pass {
  readonly statement: LaneStatement
  readonly group: LaneGroup
  readonly codeVersion: string
  readonly untilMs: number
}

/** Passes hold only for the connection on which they were earned. */
interface OwnConnection {
  readonly link: ServerLink
  /** Null until the server has answered, and if the session may have no lane. */
  identity: string | null
  readonly passes: WeakMap<Statement, Pass>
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
  #own: OwnConnection | null = null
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
    if (this.#own?.link !== link) this.#own = null
    const pass = prepared && this.#own?.passes.get(prepared)
    this.#sentMs = clock.nowMs()
    if (pass !== undefined && this.#isValid(pass)) {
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

  /** All that the client has sent is answered. Returns a question for the server, or null. */
  handleQuiet(link: ServerLink): Buffer | null {
    const prepared = this.#candidate
    this.#candidate = null
    if (prepared === null || !this.#countQuickRead(prepared)) return null
    const { machine, code } = this.#deps
    // A session asks its server at most once in `PASS_MS`.
    const mayAsk = this.#quickReads === QUICK_READS_MIN
    const codeVersion = machine.isStateKnown ? code.versionWithin(TRUSTED_MS) : null
    if (codeVersion === null && mayAsk) machine.askForState()
    if (this.#own === null) return mayAsk ? this.#askIdentity(link) : null
    if (codeVersion !== null) this.#grantPass(prepared, this.#own, codeVersion)
    return null
  }

  /** Returns false if the statement that has just ended does not suit a lane. */
  #countQuickRead({ marks }: Statement): boolean {
    const { machine, code, clock } = this.#deps
    const nowMs = clock.nowMs()
    if (machine.completed !== 1 || nowMs - this.#sentMs > TICK_MS) return false
    if (!marks.isQuery || code.map?.runsAnywhere(marks.names) === false) return false
    if (nowMs - this.#countedSinceMs > PASS_MS)
      [this.#countedSinceMs, this.#quickReads] = [nowMs, 0]
    this.#quickReads++
    return true
  }

  #askIdentity(link: ServerLink): Buffer {
    const own: OwnConnection = { link, identity: null, passes: new WeakMap() }
    this.#own = own
    return this.#deps.machine.ask({
      sql: IDENTITY_QUERY,
      finish: (value) => (own.identity = value),
    })
  }

  #grantPass(
    prepared: Statement,
    { link, identity, passes }: OwnConnection,
    codeVersion: string,
  ): void {
    const { machine, clock } = this.#deps
    const { twins } = link
    const { settings } = link.state
    if (twins === undefined || settings === null || identity === null) return
    this.#isPlain = machine.pin === null && machine.channels.length === 0
    passes.set(prepared, {
      statement: passes.get(prepared)?.statement ?? new LaneStatement(prepared),
      group: laneGroupOf({ twins, identity, settings, clock }, codeVersion),
      codeVersion,
      untilMs: clock.nowMs() + PASS_MS,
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
