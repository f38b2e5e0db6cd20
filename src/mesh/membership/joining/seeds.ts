/**
 * Joins the mesh, and keeps it one. Two running nodes meet within 30 s if either knows an address
 * of the other: as a seed, or as a member that it has seen in the last hour. Any node with the key
 * may answer at a seed, but only the member itself at a remembered address.
 *
 * So each round visits (visits.ts) all those addresses that lead to no present member. It does not
 * matter whether the member has failed or left, since it may be back without a way to find this
 * node. Older addresses are visited ever more rarely. A whole mesh dials nobody.
 *
 * A node that is alone begins with short pauses. Backoff does not apply to its seeds with a host
 * name: a name server learns of new nodes at any moment, and those may not know this one.
 */
import { background } from '../../../base/background.ts'
import { jittered } from '../../../base/core/random.ts'
import type { Timer } from '../../../base/time/clock.ts'
import { JoinWarnings } from './join-warnings.ts'
import type { AbsentMember, KnownMembers } from './known-members.ts'
import { addressTarget, type JoinTarget } from './target.ts'
import { type Contact, hasHostName, type Manner, Visits, type VisitsDeps } from './visits.ts'

const HOUR_MS = 3_600_000
const FIRST_RETRY_MS = 500
/** With its jitter and a dial, a round fits into 30 s. */
const ROUND_MS = 15_000
/** Time between two checks whether this node is alone. If it is, it visits its host names. */
const ALONE_CHECK_MS = 2_000
/** Absent members in one round. A starting node, for which all are absent, needs only a few. */
const ABSENT_AT_ONCE = { starting: 8, later: 32 } as const
/** An address that is older than an hour waits for this part of its age, up to an hour. */
const PAUSE_OF_AGE = 1 / 60
/** Most seeds, counting those of the options and the nodes joined since the start. */
const SEEDS_MAX = 256

interface SeedsDeps extends VisitsDeps, KnownMembers {
  readonly seeds: readonly string[]
  /** The node that `--join` names. */
  readonly target: JoinTarget | null
}

export class Seeds {
  readonly #deps: SeedsDeps
  readonly #stop = new AbortController()
  readonly #visits: Visits
  readonly #warnings: JoinWarnings
  readonly #seeds: Contact[] = []
  /** The visits under way, by their addresses. A slow one holds up no other. */
  readonly #running = new Set<string>()
  /** When each absent member was last visited. */
  #visitedMs = new Map<string, number>()
  #round: Timer | null = null
  #aloneCheck: Timer | null = null
  #joinRounds = 0
  /** The rounds since this node last had a peer. */
  #loneRounds = 0
  #hadPeers = false

  constructor(deps: SeedsDeps) {
    this.#deps = deps
    this.#warnings = new JoinWarnings(deps.log, deps.clock)
    this.#visits = new Visits(deps, this.#stop.signal, this.#warnings)
    for (const address of deps.seeds) this.add(addressTarget(address))
    if (deps.target !== null) this.add(deps.target)
  }

  get counters(): Readonly<Record<'joinRounds' | 'doorsTried' | 'doorsAnswered', number>> {
    return { joinRounds: this.#joinRounds, ...this.#visits.counters }
  }

  /** Whether a seed may lead to another node. */
  get hasOthers(): boolean {
    return this.#otherSeeds.length > 0
  }

  /** All nodes may share one list of seeds. */
  get #otherSeeds(): Contact[] {
    return this.#seeds.filter(({ isSelf }) => isSelf !== true)
  }

  /** Resolves after the first sync, or when no address answered. */
  async join(): Promise<void> {
    this.#armAloneCheck()
    const visits = this.#beginRound(true)
    const answered = visits.map(async (visit) => (await visit) || Promise.reject(new Error('no')))
    await Promise.any(answered).catch(() => false)
  }

  /** Adds a seed, which is visited whenever it leads to no member. */
  add({ addresses }: JoinTarget): void {
    const isKnown = this.#seeds.some((contact) => contact.addresses[0] === addresses[0])
    if (!isKnown && this.#seeds.length < SEEDS_MAX) this.#seeds.push({ addresses, kind: 'seed' })
  }

  /** This node has a new address. If it is alone, it retries without waiting out its backoff. */
  handleMoved(): void {
    if (this.#round === null || this.#deps.aliveCount() > 0) return
    this.#loneRounds = 0
    this.#armRound(FIRST_RETRY_MS)
  }

  stop(): void {
    this.#stop.abort()
    this.#round?.cancel()
    this.#aloneCheck?.cancel()
  }

  #beginRound(isAlone: boolean): Array<Promise<boolean>> {
    this.#hadPeers ||= !isAlone
    this.#loneRounds = isAlone ? this.#loneRounds + 1 : 0
    const longestMs = this.#deps.retryMsMax / 2
    const backoffMs = FIRST_RETRY_MS * 2 ** Math.min(16, this.#loneRounds)
    this.#armRound(Math.min(longestMs, isAlone ? backoffMs : ROUND_MS))
    const isStarting = isAlone && backoffMs < longestMs
    // Every other round may warn, so a new problem shows within `retryMsMax`.
    const warns = isStarting || this.#loneRounds % 2 === 1
    const absent = this.#takeAbsent(isAlone, ABSENT_AT_ONCE[isStarting ? 'starting' : 'later'])
    const visits = [
      ...this.#otherSeeds,
      ...absent.map(({ addresses }): Contact => ({ addresses, kind: 'remembered member' })),
    ].flatMap((contact) => this.#visit(contact, { seeksStrangers: !isAlone, warns }) ?? [])
    if (!isAlone || visits.length === 0) return visits
    this.#joinRounds++
    if (warns) background(Promise.all(visits).then(() => this.#warnIfAlone(absent.length)))
    return visits
  }

  /** Returns the absent members whose turn it is. A node that is alone tries old ones too. */
  #takeAbsent(isAlone: boolean, count: number): AbsentMember[] {
    const nowMs = this.#deps.clock.nowMs()
    const all = this.#deps.absent()
    const lastMs = ({ peerId }: AbsentMember): number => this.#visitedMs.get(peerId) ?? -HOUR_MS
    const isDue = (member: AbsentMember): boolean =>
      member.absentMs <= HOUR_MS ||
      nowMs - lastMs(member) >= Math.min(HOUR_MS, PAUSE_OF_AGE * member.absentMs)
    const taken = all
      .toSorted((one, other) => lastMs(one) - lastMs(other))
      .filter((member, at) => isDue(member) || (isAlone && at < ABSENT_AT_ONCE.starting))
      .slice(0, count)
    this.#visitedMs = new Map(all.map((member) => [member.peerId, lastMs(member)]))
    for (const { peerId } of taken) this.#visitedMs.set(peerId, nowMs)
    return taken
  }

  /** Returns null if the contact is being visited already. */
  #visit(contact: Contact, manner: Manner): Promise<boolean> | null {
    const key = contact.addresses.join()
    if (this.#running.has(key)) return null
    this.#running.add(key)
    return this.#visits.visit(contact, manner).finally(() => this.#running.delete(key))
  }

  /** It is no fault that the peers of a node without seeds have gone. */
  #warnIfAlone(remembered: number): void {
    const { aliveCount } = this.#deps
    const isExpected = !this.hasOthers && (remembered === 0 || this.#hadPeers)
    if (this.#stop.signal.aborted || aliveCount() > 0 || isExpected) return
    const seeds = this.#otherSeeds.flatMap(({ addresses }) => addresses)
    this.#warnings.warn(
      { seeds, remembered, failedRounds: this.#loneRounds },
      `no ${this.hasOthers ? 'seed' : 'remembered member'} answered; this node runs alone and retries`,
    )
  }

  #armRound(pauseMs: number): void {
    const { random, clock, aliveCount } = this.#deps
    this.#round?.cancel()
    if (this.#stop.signal.aborted) return
    this.#round = clock.setTimer(jittered(random, pauseMs), () => {
      background(Promise.all(this.#beginRound(aliveCount() === 0)))
    })
  }

  #armAloneCheck(): void {
    if (this.#stop.signal.aborted) return
    const check = (): void => {
      this.#armAloneCheck()
      this.#checkAlone()
    }
    this.#aloneCheck = this.#deps.clock.setTimer(ALONE_CHECK_MS, check, 'on-beat')
  }

  #checkAlone(): void {
    if (this.#deps.aliveCount() > 0) {
      this.#hadPeers = true
      this.#warnings.reset()
      return
    }
    // The node has just lost its last peer.
    if (this.#loneRounds === 0) this.#armRound(FIRST_RETRY_MS)
    for (const contact of this.#otherSeeds.filter(hasHostName))
      background(this.#visit(contact, { seeksStrangers: false, warns: false }) ?? undefined)
  }
}
