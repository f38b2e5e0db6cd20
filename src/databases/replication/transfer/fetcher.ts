/** Gets the states of one database from a peer, and their blocks from the nearest that has them. */
import { MeshError } from '../../../base/errors.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { type BlockPeer, chooseBlockPeers, type PeerCopy } from '../core/choose-peers.ts'
import { RequestWindow } from '../core/request-window.ts'
import type { BlockPlace, StateVersion } from '../core/state.ts'
import { TransferPace } from '../core/transfer-pace.ts'
import { hashOf } from '../hashes.ts'
import type { Peers, StateAnswer, StateQuestion, TablesQuestion, Traffic } from '../types.ts'
import { Link } from './link.ts'
import { REQUESTS_MAX } from './served-link.ts'
import { StateQueue } from './state-queue.ts'

export interface WantedBlock extends BlockPlace {
  readonly hash: string
  readonly length: number
  /** Bytes with which the block probably begins, because its file has grown. */
  readonly start: Uint8Array | null
}

/** Returns bytes with the block's hash, or null if nobody has them any more. */
export type FetchBlock = (block: WantedBlock) => Promise<Uint8Array | null>

export interface FetcherDeps {
  readonly database: string
  readonly peers: Peers
  readonly bandwidthBytes: number | null
  readonly traffic: Traffic
  readonly signal: AbortSignal
  readonly clock: Clock
}

/** The rest of a log is cheaper from the source than by way of a follower. */
const SMALL_BYTES = 4_096
/** A follower that has failed to answer is not asked for this long. */
const AVOIDED_MS = 10_000
/** A first copy may begin before the other followers are known, or measured. */
const CHOSEN_MS = 500
const ROOM_WAIT_MS = 60_000
/** From this round trip on, asking ahead is worth the further states that the source takes. */
const AHEAD_FROM_MS = 15

export class Fetcher {
  readonly #deps: FetcherDeps
  readonly #links = new Map<string, Promise<Link>>()
  /** The entries of `#links` that have finished opening. */
  readonly #opened = new Map<string, Link>()
  readonly #avoidedUntilMs = new Map<string, number>()
  readonly #windows = new WeakMap<Link, RequestWindow>()
  readonly #answers: Changes
  readonly #pace: TransferPace
  /** Waiting callers are bounded by the builder of a state. */
  readonly #requests = new Semaphore({ slots: REQUESTS_MAX - 1, waitingMax: Infinity })
  readonly #turns = new Semaphore({ slots: 1, waitingMax: Infinity })
  #source: string | null = null
  #states: StateQueue | null = null
  /** The bytes that came with the last state. */
  #logEnd: Uint8Array = new Uint8Array(0)

  constructor(deps: FetcherDeps) {
    this.#deps = deps
    this.#answers = new Changes(deps.clock)
    this.#pace = new TransferPace(deps.bandwidthBytes)
    deps.signal.addEventListener('abort', () => this.#closeLinks(() => true), { once: true })
  }

  /** `isWanted`: later states are wanted as soon as they exist. @throws MeshError */
  async askState(
    source: PeerCopy,
    question: StateQuestion,
    isWanted = false,
  ): Promise<StateAnswer> {
    this.#source = source.peerId
    // Only the requests for blocks keep to a limit of the bandwidth.
    const wantsLogEnd = this.#deps.bandwidthBytes === null
    // No block is under way between two states, so closing a link here interrupts no request.
    this.#closeLinks((peerId) => this.#opened.get(peerId)?.isReplaced === true)
    const link = await this.#link(source)
    if (this.#states?.link !== link) this.#states = new StateQueue(link, this.#deps.clock)
    const asksAhead = isWanted && wantsLogEnd && (source.roundTripMs ?? 0) >= AHEAD_FROM_MS
    const { logEnd, ...answer } = await this.#states.next({ ...question, wantsLogEnd }, asksAhead)
    this.#logEnd = logEnd
    return answer
  }

  /** Asks the last source. Returns null if it cannot tell, or has no link. @throws MeshError */
  async askTables(question: TablesQuestion): Promise<readonly string[] | null> {
    const link = await this.#links.get(this.#source ?? '')
    return (await link?.askTables(question)) ?? null
  }

  /** Ends the questions to the last source, unless that is this peer. */
  abandonUnless(source: string | null): void {
    if (source !== null && source !== this.#source)
      this.#closeLinks((peerId) => peerId === this.#source)
  }

  /** Returns the function that fetches the blocks of a state. It throws when the source fails. */
  blocksOf({ identity, sequence }: StateVersion, source: PeerCopy): FetchBlock {
    const { peers, signal, clock } = this.#deps
    const copies = new Map([[source.peerId, source]])
    let order: readonly BlockPeer[] = []
    let chosenMs = 0
    const choose = (): void => {
      const known = peers.copies()
      for (const copy of known) copies.set(copy.peerId, copy)
      const measured = copies.get(source.peerId) ?? source
      order = chooseBlockPeers(known, measured, identity, peers.self.peerId)
      chosenMs = clock.nowMs()
    }
    choose()
    this.#closeLinks((peerId) => !order.some((asked) => asked.peerId === peerId))
    const fetchFrom = async (asked: BlockPeer, block: WantedBlock): Promise<Uint8Array | null> => {
      const copy = copies.get(asked.peerId) ?? source
      const ask = (start: Uint8Array | null): Promise<Uint8Array | null> =>
        this.#requests.run(() => this.#ask(copy, { ...block, start }, sequence, asked), signal)
      return (block.start === null ? null : await ask(block.start)) ?? (await ask(null))
    }
    return async (block) => {
      const pushed = completed(block, this.#logEnd)
      if (pushed !== null) return pushed
      if (clock.nowMs() - chosenMs > CHOSEN_MS) choose()
      const isSmall = block.start !== null && block.length - block.start.length < SMALL_BYTES
      for (const asked of isSmall ? order.slice(-1) : order) {
        const isSource = asked.peerId === source.peerId
        if (!isSource && clock.nowMs() < (this.#avoidedUntilMs.get(asked.peerId) ?? 0)) continue
        try {
          const bytes = await fetchFrom(asked, block)
          if (bytes !== null) return bytes
        } catch (error) {
          if (isSource || !(error instanceof MeshError)) throw error
          this.#avoidedUntilMs.set(asked.peerId, clock.nowMs() + AVOIDED_MS)
        }
      }
      return null
    }
  }

  async #ask(
    peer: PeerCopy,
    block: WantedBlock,
    sequence: number,
    { mayWait }: BlockPeer,
  ): Promise<Uint8Array | null> {
    const { signal, clock } = this.#deps
    const { file, index, hash, length, start } = block
    const link = await this.#link(peer)
    const from = start?.length ?? 0
    const window = this.#windows.get(link) ?? new RequestWindow()
    this.#windows.set(link, window)
    // Each open request ends, at the latest when its link falls silent.
    while (!(await this.#answers.until(() => window.tryOpen(length - from), ROOM_WAIT_MS, signal)))
      signal.throwIfAborted()
    await this.#turns.run(async () => {
      for (let delayMs; (delayMs = this.#pace.delayMs(clock.nowMs())) > 0 && !signal.aborted;)
        await pause(clock, delayMs, signal)
      this.#pace.handleRequest(clock.nowMs(), length - from)
    }, signal)
    const askedMs = clock.nowMs()
    const mayCompress = this.#pace.mayCompress(peer.roundTripMs)
    let wireBytes = 0
    try {
      const fetched = await link.askBlock({
        file,
        index,
        hash,
        sequence,
        mayWait,
        from,
        mayCompress,
      })
      if (fetched === null) return null
      wireBytes = fetched.wireBytes
      return completed(block, fetched.bytes)
    } finally {
      this.#pace.handleAnswer(clock.nowMs(), length - from, wireBytes)
      const tookMs = wireBytes === 0 ? null : clock.nowMs() - askedMs
      window.handleEnded(length - from, tookMs, peer.roundTripMs)
      this.#answers.notify()
    }
  }

  async #link(peer: PeerCopy): Promise<Link> {
    const { peers, signal } = this.#deps
    signal.throwIfAborted()
    const known = this.#links.get(peer.peerId)
    const opening = known ?? Link.open({ ...this.#deps, peer, streams: peers.streams }, signal)
    const forget = (): void => {
      if (this.#links.get(peer.peerId) !== opening) return
      this.#links.delete(peer.peerId)
      this.#opened.delete(peer.peerId)
    }
    this.#links.set(peer.peerId, opening)
    const link = await opening.catch((error: unknown) => {
      forget()
      throw error
    })
    if (this.#links.get(peer.peerId) === opening) this.#opened.set(peer.peerId, link)
    if (link.isOpen || known === undefined) return link
    forget()
    return await this.#link(peer)
  }

  #closeLinks(isUnused: (peerId: string) => boolean): void {
    for (const [peerId, opening] of this.#links) {
      if (!isUnused(peerId)) continue
      this.#links.delete(peerId)
      this.#opened.delete(peerId)
      this.#avoidedUntilMs.delete(peerId)
      // Whoever began a failed opening has got its error.
      opening.then((link) => link.close()).catch(() => undefined)
    }
  }
}

/** Returns the block if these bytes are its rest; otherwise null. */
function completed({ start, length, hash }: WantedBlock, rest: Uint8Array): Uint8Array | null {
  if ((start?.length ?? 0) + rest.length !== length) return null
  const bytes = start === null ? rest : Buffer.concat([start, rest])
  return hashOf(bytes) === hash ? bytes : null
}
