/**
 * Asks the primary in use how far it has written its log, for the replicas behind this node.
 * Databases of one server share the answers.
 */
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { AskedPosition } from '../../engines/engine.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import { decodePosition, POSITION_BYTES_MAX, POSITION_PROTOCOL } from './wire/position.ts'

const REQUEST_TIMEOUT_MS = 1_000
const SHARED_FOR_MS = 100

interface PositionRequestsDeps {
  readonly mesh: Pick<Mesh, 'request' | 'connectedPeers'>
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

  constructor(deps: PositionRequestsDeps) {
    this.#deps = deps
  }

  /** Null when the primary does not answer. Never rejects. */
  async ask({ peerId, system }: PrimaryInUse, database: string): Promise<AskedPosition | null> {
    const { mesh, clock } = this.#deps
    if (!mesh.connectedPeers().includes(peerId)) return null
    const nowMs = clock.nowMs()
    const key = `${peerId} ${system}`
    let asked = this.#asked.get(key)
    if (asked === undefined || nowMs - asked.atMs > SHARED_FOR_MS) {
      asked = { atMs: nowMs, answer: this.#request(peerId, database) }
      this.#asked.set(key, asked)
    }
    const { atMs } = asked
    const position = await asked.answer
    return position === null ? null : { position, ageMs: clock.nowMs() - atMs }
  }

  async #request(peerId: string, database: string): Promise<string | null> {
    const { mesh, log } = this.#deps
    try {
      const answer = await mesh.request(peerId, POSITION_PROTOCOL, Buffer.from(database), {
        timeoutMs: REQUEST_TIMEOUT_MS,
        responseBytesMax: POSITION_BYTES_MAX,
      })
      return decodePosition(answer)
    } catch (error) {
      // Members of version 0.2 do not know the protocol.
      log.debug({ peerId, database, err: error }, 'the position of the primary is unknown')
      return null
    }
  }
}
