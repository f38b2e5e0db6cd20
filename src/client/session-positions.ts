/**
 * Remembers the position of each session's last write. Each query of the session carries it, so
 * that the session reads its own writes through any node, also after the client has moved on to
 * another one.
 */
import { laterPosition } from '../query-protocol/core/position.ts'
import { MeshError } from '../base/errors.ts'
import { readParts, readPositions, writeParts } from '../query-protocol/across-databases.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { RecentMap } from '../base/core/recent-map.ts'

/** Above this number the session that wrote longest ago is forgotten. */
const SESSIONS_MAX = 10_000

export class SessionPositions {
  readonly #positions = new RecentMap<string, string>(SESSIONS_MAX)

  /**
   * Sends a request with its session's position, and records the new one.
   * @throws the errors of `send`
   */
  async send(
    request: QueryRequest,
    send: (request: QueryRequest) => Promise<QueryResponse>,
    session: string | null = request.hints.session ?? null,
  ): Promise<QueryResponse> {
    const { database, transaction } = request
    if (session === null) return await send(request)
    const key = `${database}/${session}`
    const isInside = transaction !== undefined && transaction.step !== 'begin'
    const after = laterPosition(this.#positions.get(key) ?? '', request.after ?? '')
    try {
      const parameters =
        transaction?.scope === 'across' ? this.#withPositions(request, session) : request.parameters
      const response = await send(isInside ? request : { ...request, parameters, after })
      // Only the commit of a transaction across databases has this format.
      if (transaction?.step === 'commit' && response.format === 'raw')
        for (const [name, position] of readPositions(response.header))
          this.#learn(`${name}/${session}`, position)
      // The caller may go on without reading the result of its write.
      this.#learn(key, response.position?.())
      const batches = new PassedBatches(response.batches, {
        handleCompleted: () => {
          this.#learn(key, response.trailer()?.position)
        },
      })
      return { ...response, batches }
    } catch (error) {
      // The error reports the lost write once; the session continues from the new position.
      if (error instanceof MeshError && error.code === 'ERR_WRITE_LOST') {
        const { part = database, position } = error.details
        this.#learn(`${String(part)}/${session}`, position)
      }
      throw error
    }
  }

  /** The position that a session's queries carry; empty before its first write. */
  of(database: string, session: string): string {
    return this.#positions.get(`${database}/${session}`) ?? ''
  }

  raise(database: string, session: string, position: string): void {
    this.#learn(`${database}/${session}`, position)
  }

  #withPositions(begin: QueryRequest, session: string): QueryRequest['parameters'] {
    return writeParts(
      readParts(begin).map(({ database }) => ({ database, after: this.of(database, session) })),
    )
  }

  #learn(key: string, position: unknown): void {
    if (typeof position !== 'string') return
    const known = this.#positions.get(key) ?? ''
    this.#positions.set(key, laterPosition(known, position))
  }
}
