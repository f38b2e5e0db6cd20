/**
 * Delivers a cancel request to its session, at this node or another: a load balancer may send the
 * request anywhere. Its sender has not logged in, so the requests that reach peers are throttled.
 */
import { MeshError } from '../../base/errors.ts'
import type { SignalTarget } from '../../postgres-relay/inspection.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import { type CancelKey, CancelKeys, mayBeOf } from './cancel-keys.ts'
import type { AskPeer } from './peer-questions.ts'

const FORWARDED_MAX = 16
const WAITING_MAX = 256
/** Questions for `pg_cancel_backend()`. A peer takes 8 requests, and logins need some. */
const SIGNALS_MAX = 2
/** Answers to peers that wait for a server at once. They, too, count among the 8 requests. */
const WAITING_ANSWERS_MAX = 2
/** A peer waits 2 s for its answer. */
const ANSWER_WAIT_MS = 1_500
/** A wrong key keeps its slot this long, which allows 64 guesses a second among 2^32 keys. */
const WRONG_KEY_MS = 250
/** Longest key of the protocol. */
const KEY_BYTES_MAX = 256

export interface CancelRequestsDeps {
  readonly peerId: string
  /** PeerIds of the other members that may be running. */
  readonly peers: () => readonly string[]
  readonly ask: AskPeer
  readonly clock: Clock
}

export class CancelRequests {
  /** The keys of this node's sessions. */
  readonly keys: CancelKeys
  readonly #deps: CancelRequestsDeps
  readonly #slots = new Semaphore({ slots: FORWARDED_MAX, waitingMax: WAITING_MAX })
  // The limit of client connections bounds this queue.
  readonly #signalSlots = new Semaphore({ slots: SIGNALS_MAX, waitingMax: Infinity })
  #waitingAnswers = 0

  constructor(deps: CancelRequestsDeps) {
    this.#deps = deps
    this.keys = new CancelKeys(deps.peerId)
  }

  /** Resolves when the session's server has the request, or the request is dropped. */
  async deliver(request: CancelKey): Promise<void> {
    const { peers, ask, clock } = this.#deps
    const { processId, key } = request
    const delivered = this.keys.cancel(request)
    if (delivered !== null) return await delivered
    if (key.length > KEY_BYTES_MAX || this.#slots.isFull) return
    const owners = peers().filter((peerId) => mayBeOf(peerId, processId))
    if (owners.length === 0) return
    const release = await this.#slots.acquire()
    const question = { ask: 'cancel', processId, key: key.toString('hex') } as const
    const answers = await Promise.all(owners.map((peerId) => ask(peerId, question)))
    if (answers.some(({ isCancelled }) => isCancelled)) release()
    else clock.setTimer(WRONG_KEY_MS, release)
  }

  /**
   * Takes a request that a peer has passed on, and returns whether its key is right. An answer that
   * cannot wait for the server is safe too: the session's link holds later statements back.
   */
  async handleForwarded(request: CancelKey, ends: boolean): Promise<boolean> {
    const delivered = this.keys.cancel(request, ends)
    if (delivered === null) return false
    if (this.#waitingAnswers === WAITING_ANSWERS_MAX) return true
    this.#waitingAnswers++
    await waitAtMost(this.#deps.clock, ANSWER_WAIT_MS, delivered)
    this.#waitingAnswers--
    return true
  }

  /** Finds the session that has got this number at its login. @throws MeshError */
  async find(database: string, processId: number): Promise<SignalTarget | null> {
    const peers = this.#deps
      .peers()
      .filter((id) => id !== this.#deps.peerId && mayBeOf(id, processId))
    const atPeers = await Promise.all(peers.map((id) => this.#findAt(id, database, processId)))
    const [target = null, other] = [this.#findHere(database, processId), ...atPeers].filter(Boolean)
    if (other !== undefined)
      throw unreached(`two nodes have a session with the number ${processId}`)
    return target
  }

  #findHere(database: string, processId: number): SignalTarget | null {
    const found = this.keys.find(database, processId)
    if (found === null) return null
    const request = { processId, key: Buffer.from(found.key, 'hex') }
    const signal = async (ends: boolean): Promise<boolean> =>
      (await this.keys.cancel(request, ends)) !== null
    return { role: found.role, signal }
  }

  async #findAt(peerId: string, database: string, processId: number): Promise<SignalTarget | null> {
    const ask: AskPeer = (...question) => this.#signalSlots.run(() => this.#deps.ask(...question))
    const silence = `the node of session ${processId} does not answer, or takes no writes from this one`
    const { session } = await ask(peerId, { ask: 'session', database, processId })
    if (session === undefined) throw unreached(silence)
    if (session === null) return null
    const signal = async (ends: boolean): Promise<boolean> => {
      const question = { ask: ends ? 'end' : 'cancel', processId, key: session.key } as const
      const { isCancelled } = await ask(peerId, question)
      if (isCancelled === null) throw unreached(silence)
      return isCancelled
    }
    return { role: session.role, signal }
  }
}

function unreached(message: string): MeshError {
  return new MeshError('ERR_NO_HEALTHY_PEER', message, {
    nextStep: "Cancel through the session's own driver, or end it with rdb clients:end.",
  })
}
