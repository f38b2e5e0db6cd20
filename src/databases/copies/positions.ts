/**
 * Finds out how far the primary in use has written its log, for the replicas behind this node.
 * Databases of one server share the answers.
 */
import type { Mesh } from '../../mesh/transport/libp2p/mesh.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { AskedPosition, QueryEngine } from '../../engines/engine.ts'
import {
  decodePosition,
  decodePositionRequest,
  POSITION_BYTES_MAX,
  POSITION_PROTOCOL,
} from './wire/position.ts'
import type { Primaries } from '../writer/primaries.ts'

const REQUEST_TIMEOUT_MS = 1_000
const SHARED_FOR_MS = 100

interface PositionsParts {
  readonly selfPeerId: string
  readonly mesh: Pick<Mesh, 'request' | 'onRequest' | 'connectedPeers'>
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly primaries: Pick<Primaries, 'inUse'>
  readonly clock: Clock
  readonly log: Log
}

interface Asked {
  readonly atMs: number
  readonly answer: Promise<string | null>
}

export class Positions {
  readonly #parts: PositionsParts
  /** The latest question by system. */
  readonly #asked = new Map<string, Asked>()

  constructor(parts: PositionsParts) {
    this.#parts = parts
  }

  async start(): Promise<void> {
    const { mesh, engines } = this.#parts
    await mesh.onRequest(POSITION_PROTOCOL, POSITION_BYTES_MAX, async (_from, bytes) => {
      const database = decodePositionRequest(bytes)
      const engine = database === null ? undefined : engines.get(database)
      return Buffer.from((await engine?.failover?.position()) ?? '')
    })
  }

  /** Null when the primary in use does not answer, or is the local server. Never rejects. */
  async ask(database: string): Promise<AskedPosition | null> {
    const { selfPeerId, mesh, primaries, clock } = this.#parts
    const inUse = primaries.inUse(database)
    if (inUse === null || inUse.peerId === selfPeerId) return null
    if (!mesh.connectedPeers().includes(inUse.peerId)) return null
    const nowMs = clock.nowMs()
    const key = `${inUse.peerId} ${inUse.system}`
    let asked = this.#asked.get(key)
    if (asked === undefined || nowMs - asked.atMs > SHARED_FOR_MS) {
      asked = { atMs: nowMs, answer: this.#request(inUse.peerId, database) }
      this.#asked.set(key, asked)
    }
    const { atMs } = asked
    const position = await asked.answer
    return position === null ? null : { position, ageMs: clock.nowMs() - atMs }
  }

  async #request(peerId: string, database: string): Promise<string | null> {
    const { mesh, log } = this.#parts
    try {
      const answer = await mesh.request(peerId, POSITION_PROTOCOL, Buffer.from(database), {
        timeoutMs: REQUEST_TIMEOUT_MS,
        responseBytesMax: POSITION_BYTES_MAX,
      })
      return decodePosition(answer)
    } catch (error) {
      // Members of version 0.2 do not know the question.
      log.debug({ peerId, database, err: error }, 'the position of the primary is unknown')
      return null
    }
  }
}
