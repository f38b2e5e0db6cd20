/**
 * Asks the members and the copies for what verdict.ts needs. Each answer comes from after the
 * arrival of the reads that share it, so a primary that returns is noticed by the next read.
 */
import { MeshError } from '../../../base/errors.ts'
import { pause, type Clock } from '../../../base/time/clock.ts'
import { SharedQuestion } from '../../../base/time/shared-question.ts'
import { laterPosition } from '../../../query-protocol/core/position.ts'
import { Silences } from './silences.ts'
import { floorAt, verdictOf, type Sighting, type Verdict } from './verdict.ts'

/** A node waits this long for a server, so that its own answer reaches a member that has asked. */
const SERVER_MS = 600
/** Just below the timeout of the request. */
const MEMBER_MS = 950
/** Never reached, since each step has its own limit. */
const QUESTION_MS = 5_000
const WITNESSES_MAX = 32
/** Reads wait this long after a cut, in case it is brief. */
const CUT_WAIT_MS = 1_500
const ASK_AGAIN_MS = 100

export interface Witness {
  readonly peerId: string
  /** Whether it counts for the majority. */
  readonly isCounted: boolean
  readonly isFailed: boolean
}

export interface Census {
  /** All other members that have not left, those with copies first. */
  readonly witnesses: readonly Witness[]
  readonly isSelfCounted: boolean
  readonly known: number
  readonly needed: number
}

/** The present way to the primary. */
export interface PrimaryWay {
  readonly place: string
  /** True for this node's own copy if no takeover is possible. A cut then hides no commit. */
  readonly isOwn?: boolean
  /** Asks for the position of its last commit. Never rejects. */
  readonly ask: () => Promise<string | null>
  /** The primary's state as this node knows it. It counts if `ask` gives no position. */
  readonly state: () => Sighting['primary']
}

export interface OutageDeps {
  readonly database: string
  readonly self: { readonly peerId: string }
  /** Null if the mesh has never had a primary of the database. */
  readonly way: () => PrimaryWay | null
  /** The copies that this node reaches without a peer, by their places. Never rejects. */
  readonly ownCopies: () => ReadonlyMap<string, { received(): Promise<string | null> }>
  readonly census: () => Census
  /** Null without an answer, and `unknown` if the member has none to give. Never rejects. */
  readonly askMember: (peerId: string) => Promise<Sighting | 'unknown' | null>
  readonly isSuperseded: (position: string) => boolean
  /** Whether a copy lags behind a primary that is late, but still counts as up. */
  readonly lagsBehindLivePrimary: (place: string) => boolean
  readonly clock: Clock
}

export class Outage {
  readonly #deps: OutageDeps
  readonly #silences: Silences
  readonly #own: SharedQuestion<ReadonlyMap<string, Sighting>>
  readonly #verdict: SharedQuestion<Verdict>
  #last: Verdict | null = null
  #cutSinceMs = Infinity
  /** Whether this node's own last question got no position, so that reads need not repeat it. */
  isUnreached = false

  constructor(deps: OutageDeps) {
    const limits = { timeoutMs: QUESTION_MS, clock: deps.clock }
    this.#deps = deps
    this.#silences = new Silences(deps.clock)
    this.#own = new SharedQuestion({ ...limits, ask: () => this.#look() })
    this.#verdict = new SharedQuestion({
      ...limits,
      ask: () => this.#judge(),
      onAnswer: (verdict) => {
        const isCut = verdict?.kind === 'cut-off'
        this.#cutSinceMs = isCut ? Math.min(this.#cutSinceMs, deps.clock.nowMs()) : Infinity
        this.#last = verdict
      },
    })
  }

  /** Whether the last reads went on without the primary. */
  get isDown(): boolean {
    return this.#last?.kind === 'down'
  }

  /** The error for a read that has got no position because this node is cut off; otherwise null. */
  get refusal(): MeshError | null {
    const [verdict, { database }] = [this.#last, this.#deps]
    if (verdict?.kind !== 'cut-off') return null
    return new MeshError(
      'ERR_TOO_STALE',
      `this node is cut off from the primary of ${database}, and hears only ${verdict.heard} of ${verdict.known} members, so it cannot tell which commits it lacks`,
      {
        nextStep:
          'Use a node that reaches the others, or accept older data with consistency=eventual. If members are gone for good: rdb members:force-leave.',
        details: { database, started: 'no', reason: 'cut-off' },
      },
    )
  }

  /** The primary has answered this node. */
  handleReached(): void {
    this.isUnreached = false
    this.#last = null
    this.#cutSinceMs = Infinity
  }

  /** Finds out who is silent while reads wait for the primary, to spare them a second wait. */
  prepare(): void {
    this.#verdict.whenAnswered(() => undefined)
  }

  /** Returns the position that the copy at a place must have; null if it may not answer. */
  async requiredAt(place: string): Promise<string | null> {
    const { isSuperseded, lagsBehindLivePrimary, way, clock } = this.#deps
    let verdict = await this.#verdict.ask()
    while (verdict?.kind === 'cut-off' && clock.nowMs() < this.#cutSinceMs + CUT_WAIT_MS) {
      await pause(clock, ASK_AGAIN_MS)
      verdict = await this.#verdict.ask()
    }
    if (verdict?.kind !== 'down') return verdict?.kind === 'up' ? verdict.position : null
    // Servers that tell no positions leave nothing to compare.
    if (verdict.received.size === 0 && way() === null) return ''
    const floor = lagsBehindLivePrimary(place) ? null : floorAt(verdict.received, place)
    return floor === null || isSuperseded(floor) ? null : floor
  }

  /** Answers a member's question. */
  async sighting(): Promise<Sighting> {
    const all = [...((await this.#own.ask())?.values() ?? [])]
    const position = all.map((one) => one.position ?? '').reduce(laterPosition, '')
    return { primary: all[0]?.primary ?? 'silent', position: position || null }
  }

  stop(): void {
    this.#silences.stop()
  }

  async #look(): Promise<ReadonlyMap<string, Sighting>> {
    const { self, ownCopies } = this.#deps
    const way = this.#deps.way()
    let isLate = true
    const ask = async (): Promise<string | null> => {
      const answer = (await way?.ask()) ?? null
      isLate = false
      return answer
    }
    const position = way && (await this.#silences.ask(`primary ${way.place}`, SERVER_MS, ask))
    this.isUnreached = position === null
    const state = position === null ? (way?.state() ?? 'silent') : 'up'
    const primary = state === 'up' && isLate ? 'silent' : state
    const sightings = new Map<string, Sighting>([[self.peerId, { primary, position }]])
    if (primary === 'up') return sightings
    const copies = [...ownCopies()].filter(([place]) => !isLate || place !== way?.place)
    await Promise.all(
      copies.map(async ([place, copy]) => {
        const received = await this.#silences.ask(place, SERVER_MS, () => copy.received())
        sightings.set(place, { primary, position: received })
      }),
    )
    return sightings
  }

  async #judge(): Promise<Verdict> {
    const { askMember, census, isSuperseded, way } = this.#deps
    const { witnesses, isSelfCounted, known, needed } = census()
    const asked = witnesses.slice(0, WITNESSES_MAX)
    const sightings = new Map<string, Sighting>()
    const reached = Promise.withResolvers<void>()
    const note = (place: string, sighting: Sighting): void => {
      const { primary, position } = sighting
      // A member may still use a primary that has been replaced.
      if (primary === 'up' && isSuperseded(position ?? '')) return
      sightings.set(place, sighting)
      if (primary === 'up' && position !== null) reached.resolve()
    }
    let answers = 0
    const askWitness = async ({ peerId, isCounted }: Witness): Promise<void> => {
      const answer = await this.#silences.ask(peerId, MEMBER_MS, () => askMember(peerId))
      if (answer !== null && isCounted) answers++
      if (answer !== null && answer !== 'unknown') note(peerId, answer)
    }
    const own = this.#own.ask().then((found) => found?.forEach((one, place) => note(place, one)))
    await Promise.race([reached.promise, Promise.all([own, ...asked.map(askWitness)])])
    // In a large mesh, the members that were asked stand for all that count as alive.
    const living = (some: readonly Witness[]): number =>
      some.filter(({ isCounted, isFailed }) => isCounted && !isFailed).length
    const scale = Math.max(1, living(witnesses) / Math.max(1, living(asked)))
    const heard = Number(isSelfCounted) + Math.floor(answers * scale)
    // A cut hides nothing from a mesh that has never reached a primary.
    const verdict = verdictOf(sightings, { heard, known, needed: way() === null ? 0 : needed })
    // The read waits for a primary of its own node that is slow, as at its start.
    return verdict.kind === 'cut-off' && way()?.isOwn === true
      ? { kind: 'up', position: null }
      : verdict
  }
}
