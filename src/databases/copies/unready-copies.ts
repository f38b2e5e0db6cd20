/**
 * Why copies at other nodes serve nothing at the moment, such as a wrong password for their
 * database server. Their nodes know it and tell it with their refusals, so they are asked when a
 * query finds no other copy.
 */
import type { PeerView } from '../../queries/routing/core/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { type PeerAttemptParts, sendTo } from '../../queries/placement/peer-attempt.ts'

export interface UnreadyCopiesParts extends Pick<PeerAttemptParts, 'self' | 'forward' | 'clock'> {
  readonly peerViews: (database: string) => PeerView[]
}

const ANSWER_TIMEOUT_MS = 1_000
/** A database that is down may be asked for by thousands of queries a second. */
const KEPT_MS = 1_000
const COPIES_MAX = 3

export class UnreadyCopies {
  readonly #parts: UnreadyCopiesParts
  readonly #known = new Map<string, { readonly atMs: number; readonly why: Promise<string[]> }>()

  constructor(parts: UnreadyCopiesParts) {
    this.#parts = parts
  }

  /** `NAME: reason` for each copy that tells one. Never rejects. */
  async reasons(request: QueryRequest): Promise<readonly string[]> {
    const nowMs = this.#parts.clock.nowMs()
    for (const [database, { atMs }] of this.#known)
      if (nowMs - atMs > KEPT_MS) this.#known.delete(database)
    const known = this.#known.get(request.database)
    if (known !== undefined) return await known.why
    const why = this.#ask(request)
    this.#known.set(request.database, { atMs: nowMs, why })
    return await why
  }

  async #ask(request: QueryRequest): Promise<string[]> {
    const unready = this.#parts
      .peerViews(request.database)
      .filter(({ role, ready, state }) => role !== null && state === 'alive' && !ready)
      .slice(0, COPIES_MAX)
    const reasons = await Promise.all(
      unready.map(async ({ peerId, name }) => {
        const reason = await this.#reasonOf(peerId, request)
        return reason === null ? [] : [`${name}: ${reason}`]
      }),
    )
    return reasons.flat()
  }

  async #reasonOf(
    peerId: string,
    { transaction: _, ...request }: QueryRequest,
  ): Promise<string | null> {
    const stop = new AbortController()
    const timer = this.#parts.clock.setTimer(ANSWER_TIMEOUT_MS, () => {
      stop.abort()
    })
    // Any statement gets the refusal; this one does no harm if the copy has become ready.
    const question: QueryRequest = {
      ...request,
      sql: 'SELECT 1',
      parameters: [],
      access: 'read',
      timeoutMs: ANSWER_TIMEOUT_MS,
    }
    try {
      await sendTo(this.#parts, { peerId, via: null }, question, stop.signal)
      return null
    } catch (error) {
      return error instanceof MeshError && error.code === 'ERR_NOT_SERVING' ? error.message : null
    } finally {
      timer.cancel()
      stop.abort()
    }
  }
}
