/**
 * Finds the session that a cancel request names. The keys are secrets: a key is enough to cancel
 * the queries of its session. The upper bits of a process ID are a tag of the session's node, so
 * that any other node knows where to send the request.
 */
import { createHash, randomBytes, randomInt, timingSafeEqual } from 'node:crypto'
import { LOGIN_NUMBER_MIN } from '../../postgres-protocol/session.ts'

/** Clients of protocol 3.0 expect exactly 4 bytes; later versions accept up to 256. */
const SHORT_KEY_BYTES = 4
const LONG_KEY_BYTES = 32
/** Process IDs of one node; five times the most that `postgres.connectionsMax` allows. */
const IDS = 2 ** 19
const TAG_MIN = LOGIN_NUMBER_MIN / IDS
const TAGS = 2 ** 31 / IDS - TAG_MIN

export interface CancelKey {
  readonly processId: number
  readonly key: Buffer
}

/** A session, as the target of `pg_cancel_backend()` or `pg_terminate_backend()`. */
export interface KeyHolder {
  readonly database: string
  /** Null if the session runs as the node's role. */
  readonly role: string | null
  readonly end: () => void
}

/** A session's role, and its key in hexadecimal. */
export interface FoundSession extends Pick<KeyHolder, 'role'> {
  readonly key: string
}

interface Entry {
  readonly key: Buffer
  /** Resolves when the session's server has the request. Never rejects. */
  readonly cancel: () => Promise<void>
  readonly holder: KeyHolder | undefined
}

/** Whether the node may have given out this process ID. One in 4,088 other nodes matches, too. */
export function mayBeOf(peerId: string, processId: number): boolean {
  return Math.floor(processId / IDS) === tagOf(peerId)
}

function tagOf(peerId: string): number {
  return TAG_MIN + (digest(peerId).readUInt32BE(0) % TAGS)
}

export class CancelKeys {
  readonly #sessions = new Map<number, Entry>()
  readonly #firstId: number
  #lastOffset = randomInt(IDS)

  constructor(peerId: string) {
    this.#firstId = tagOf(peerId) * IDS
  }

  /** Registers a session. `minor` is the minor version of the client's protocol. */
  add(minor: number, cancel: Entry['cancel'], holder?: KeyHolder): CancelKey {
    do this.#lastOffset = (this.#lastOffset + 1) % IDS
    while (this.#sessions.has(this.#firstId + this.#lastOffset))
    const processId = this.#firstId + this.#lastOffset
    const key = randomBytes(minor >= 2 ? LONG_KEY_BYTES : SHORT_KEY_BYTES)
    this.#sessions.set(processId, { key, cancel, holder })
    return { processId, key }
  }

  delete(processId: number): void {
    this.#sessions.delete(processId)
  }

  /** Another database may be on another server, whose roles only have the same names. */
  find(database: string, processId: number): FoundSession | null {
    const session = this.#sessions.get(processId)
    if (session?.holder?.database !== database) return null
    return { role: session.holder.role, key: session.key.toString('hex') }
  }

  /**
   * Cancels, and resolves when the session's server has the request. Returns null for a wrong key.
   * All wrong keys take equally long.
   */
  cancel({ processId, key }: CancelKey, ends = false): Promise<void> | null {
    const session = this.#sessions.get(processId)
    const isRight = timingSafeEqual(digest(key), digest(session?.key ?? Buffer.alloc(0)))
    if (session === undefined || !isRight) return null
    if (!ends) return session.cancel()
    session.holder?.end()
    return Promise.resolve()
  }
}

/** Hashing also lets keys of any length be compared in constant time. */
function digest(value: Buffer | string): Buffer {
  return createHash('sha256').update(value).digest()
}
