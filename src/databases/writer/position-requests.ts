/**
 * Asks peers about the logs of their copies: how far the primary has written and committed, and
 * whether a replica has reached a position.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { AskedPosition } from '../../engines/engine.ts'
import type { CommitQuestion, Commits } from '../../engines/postgres/commits/recent-commits.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import type { MessagesPlane } from '../../mesh/messages/open-messages.ts'
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import { readPosition } from '../../query-protocol/core/position.ts'
import { QuestionLines, type QuestionLinesDeps } from './question-lines.ts'
import { DEFAULTS_STAMP } from './wire/defaults.ts'
import {
  COMMITTED,
  decodeCommits,
  decodePosition,
  encodeCommitQuestion,
  encodePositionRequest,
  NO_POSITION,
  OVERDUE,
  POSITION_BYTES_MAX,
  POSITION_PROTOCOL,
  POSITION_TYPE,
  SHOWN,
  UNSENT,
  type PositionRequest,
} from './wire/position.ts'

const REQUEST_TIMEOUT_MS = 1_000
const SHARED_FOR_MS = 100
const STAMP_SHARED_MS = 400
/** After a message has failed, its peer is asked on streams for this long. */
const STREAMS_FOR_MS = 10_000
/** A peer that was only late is probably overloaded, and streams would cost it far more. */
const STREAMS_AFTER_TIMEOUT_MS = 1_000
const PEERS_MAX = 1_024

interface PositionRequestsDeps {
  readonly mesh: Pick<Mesh, 'request' | 'connectedPeers'>
  readonly messages: Pick<MessagesPlane['product'], 'request'>
  /** Opens a direct stream for questions. Absent if the node uses only libp2p. */
  readonly openLine?: QuestionLinesDeps['open'] | undefined
  readonly nameOf: (peerId: string) => string
  /** Counts the bytes of a request for its database. */
  readonly count?: (peerId: string, request: PositionRequest, bytes: number) => void
  readonly clock: Clock
  readonly log: Log
}

export class PositionRequests {
  readonly #deps: PositionRequestsDeps
  /** The latest request by peer and system. */
  readonly #asked = new Map<
    string,
    { readonly atMs: number; readonly answer: Promise<string | null> }
  >()
  readonly #stamps = new RecentMap<
    string,
    { readonly atMs: number; readonly answer: Promise<string | null> }
  >(PEERS_MAX)
  /** Peers that did not answer a message, and until when they get none. */
  readonly #streamsUntilMs = new RecentMap<string, number>(PEERS_MAX)

  readonly #lines: QuestionLines | undefined

  constructor(deps: PositionRequestsDeps) {
    this.#deps = deps
    const { openLine: open, clock, log } = deps
    this.#lines = open && new QuestionLines({ open, timeoutMs: REQUEST_TIMEOUT_MS, clock, log })
  }

  handleGone(peerId: string): void {
    this.#lines?.forget(peerId)
  }

  /**
   * Asks how far the primary has written, for the lag of a replica. Databases of one server share
   * the answers. Null when the primary does not answer. Never rejects.
   */
  async ask(
    { peerId, system }: PrimaryInUse,
    database: string,
    mayBeShared = true,
  ): Promise<AskedPosition | null> {
    const { mesh, clock } = this.#deps
    if (!mesh.connectedPeers().includes(peerId)) return null
    const nowMs = clock.nowMs()
    const key = `${peerId} ${system}`
    let asked = this.#asked.get(key)
    if (asked === undefined || !mayBeShared || nowMs - asked.atMs > SHARED_FOR_MS) {
      asked = { atMs: nowMs, answer: this.#position(peerId, { database, about: null }) }
      this.#asked.set(key, asked)
    }
    const { atMs } = asked
    const position = await asked.answer
    return position === null ? null : { position, ageMs: clock.nowMs() - atMs }
  }

  /** The position of the last commit of a peer's primary; null if unknown. Never rejects. */
  async askCommitted(peerId: string, database: string): Promise<string | null> {
    const outcome = await (this.#lines?.ask(peerId, database, `${database} ${COMMITTED}`) ??
      'closed')
    if (outcome === 'late') return null
    if (outcome !== 'closed') return readPosition(outcome.answer) && outcome.answer
    const position = await this.#position(peerId, { database, about: COMMITTED })
    if (position !== null) this.#lines?.prepare(peerId)
    return position
  }

  /** How far the copy at a peer has got; null if unknown. Never rejects. */
  askShown(peerId: string, database: string): Promise<string | null> {
    return this.#position(peerId, { database, about: SHOWN })
  }

  /** Asks the copy at a peer for `Copy.answersInTime`. Never rejects. */
  async askInTime(peerId: string, database: string): Promise<boolean> {
    const { clock } = this.#deps
    const askedMs = clock.nowMs()
    const answer = await this.#request(peerId, { database, about: SHOWN })
    // A request that fails at once is no sign that its server has stalled.
    if (answer === null) return clock.nowMs() - askedMs < REQUEST_TIMEOUT_MS / 2
    return !Buffer.from(OVERDUE).equals(answer)
  }

  /** The commits of a peer's primary that a replica may lack; null if unknown. Never rejects. */
  async askCommits(
    peerId: string,
    database: string,
    question: CommitQuestion,
  ): Promise<Commits | null> {
    const answer = await this.#request(peerId, { database, about: encodeCommitQuestion(question) })
    return answer && decodeCommits(answer)
  }

  /** Asks the copy at a peer for `Copy.reaches`. Never rejects. */
  async askReached(peerId: string, database: string, position: string): Promise<boolean | null> {
    const answer = (await this.#request(peerId, { database, about: position })) ?? Buffer.of()
    return Buffer.from(UNSENT).equals(answer) ? null : decodePosition(answer) !== null
  }

  /** Returns the text of a peer's response; null without one. Never rejects. */
  async askAbout(peerId: string, database: string, about: string): Promise<string | null> {
    // A stamp is the same for all databases of the server whose start the question names.
    if (!about.startsWith(DEFAULTS_STAMP) || about === DEFAULTS_STAMP)
      return await this.#text(peerId, database, about)
    const [key, atMs] = [`${peerId} ${about}`, this.#deps.clock.nowMs()]
    const last = this.#stamps.get(key)
    if (last !== undefined && atMs - last.atMs < STAMP_SHARED_MS) {
      const shared = await last.answer
      // The peer may not serve the database that has asked.
      if (shared !== NO_POSITION) return shared
    }
    const answer = this.#text(peerId, database, about)
    this.#stamps.set(key, { atMs, answer })
    return await answer
  }

  async #text(peerId: string, database: string, about: string): Promise<string | null> {
    const answer = await this.#request(peerId, { database, about })
    return answer && Buffer.from(answer).toString('latin1')
  }

  async #position(peerId: string, request: PositionRequest): Promise<string | null> {
    const answer = await this.#request(peerId, request)
    return answer === null ? null : decodePosition(answer)
  }

  async #request(peerId: string, request: PositionRequest): Promise<Uint8Array | null> {
    const { mesh, count, log } = this.#deps
    if (!mesh.connectedPeers().includes(peerId)) return null
    const bytes = encodePositionRequest(request)
    count?.(peerId, request, bytes.length)
    try {
      // A stream for each request costs more than a small read.
      const answer = await this.#askByMessage(peerId, bytes)
      if (answer !== null) return answer
      return await mesh.request(peerId, POSITION_PROTOCOL, bytes, {
        timeoutMs: REQUEST_TIMEOUT_MS,
        responseBytesMax: POSITION_BYTES_MAX,
      })
    } catch (error) {
      log.debug({ peerId, ...request, err: error }, 'the position of a copy is unknown')
      return null
    }
  }

  /** Returns null if the peer must be asked on a stream. @throws MeshError */
  async #askByMessage(peerId: string, bytes: Uint8Array): Promise<Uint8Array | null> {
    const { messages, nameOf, clock } = this.#deps
    if (clock.nowMs() < (this.#streamsUntilMs.get(peerId) ?? -Infinity)) return null
    const to = { peerId, name: nameOf(peerId) }
    try {
      const options = { timeoutMs: REQUEST_TIMEOUT_MS }
      const answer = await messages.request(to, POSITION_TYPE, bytes, options)
      return answer instanceof Uint8Array ? answer : null
    } catch (error) {
      // A node that is starting has no handler yet.
      const isUnhandled = error instanceof MeshError && error.details['handled'] === 'no'
      const forMs = isUnhandled ? STREAMS_FOR_MS : STREAMS_AFTER_TIMEOUT_MS
      this.#streamsUntilMs.set(peerId, clock.nowMs() + forMs)
      if (isUnhandled) return null
      throw error
    }
  }
}
