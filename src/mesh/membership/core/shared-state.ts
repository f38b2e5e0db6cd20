/**
 * The state that the components of the membership machine share: the member table, the deadlines,
 * this node's signed record, and the effects of the current call.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import type { Random } from '../../../base/core/random.ts'
import { createCounters } from './counters.ts'
import { IsolationDetector, LocalHealth } from './detection/local-health.ts'
import { ALL_FEATURES, type MembershipFeatures } from './features.ts'
import { type MemberEntry, MemberTable } from './members/member-table.ts'
import type { MembershipOptions } from './options.ts'
import type {
  MemberEvent,
  MemberEventType,
  MembershipEffect,
  SignedLeave,
  SignedRecord,
} from './types.ts'
import { OwnProbation } from './members/own-probation.ts'
import { Twins } from './members/twins.ts'
import { Roles } from './members/roles.ts'

/** See membership.ts for the transitions. */
export type Phase = 'created' | 'joining' | 'alive' | 'left' | 'stopped'

/** Names of deadlines. A colon precedes a ping's sequence number or a PeerId. */
export type DeadlineName =
  | 'period'
  | 'pulse'
  | 'gossip'
  | 'batch'
  | 'reconnect'
  | 'appeal'
  | `probe:${number}`
  | `relay:${number}`
  | `watch:${string}`
  | `evidence:${string}`
  | `suspect:${string}`
  | `probation:${string}`
  | `settle:${string}`
  | `offer:${string}`
  | `forget:${string}`

/** Ping periods for which a member counts as busy after an overload or a refuted suspicion. */
const BUSY_PERIODS = 60
/** How long a member must be alive before it replaces a stand-in. A cut is noticed sooner. */
const STEADY_MS = 30_000

const TOPOLOGY_CHANGES: ReadonlySet<MemberEventType> = new Set([
  'member-joined',
  'member-failed',
  'member-left',
  'member-returning',
])

export class SharedState {
  readonly selfId: string
  readonly options: MembershipOptions
  readonly features: MembershipFeatures
  readonly random: Random
  readonly table = new MemberTable()
  readonly deadlines = new Deadlines<DeadlineName>()
  readonly counters = createCounters()
  readonly ownProbation = new OwnProbation()
  readonly twins = new Twins()
  readonly health: LocalHealth
  readonly isolation: IsolationDetector
  phase: Phase = 'created'
  self: SignedRecord
  /** This node's signed leave, once it leaves. */
  ownLeave: SignedLeave | null = null
  /** The current call raised this node's incarnation, so its packets carry the new record first. */
  isSelfFresh = false
  /** Rises with each change that a sync would carry. */
  version = 0
  #effects: MembershipEffect[] = []
  #voters: ReadonlySet<string> = new Set()
  readonly #needsMajority: boolean
  #standIns: readonly string[] = []
  #roles: { readonly version: number; readonly roles: Roles } | null = null

  constructor(deps: {
    readonly options: MembershipOptions
    readonly features?: Partial<MembershipFeatures>
    readonly random: Random
    readonly self: SignedRecord
    readonly needsMajority?: boolean
  }) {
    this.#needsMajority = deps.needsMajority ?? false
    this.options = deps.options
    this.features = { ...ALL_FEATURES, ...deps.features }
    this.random = deps.random
    this.self = deps.self
    this.selfId = deps.self.record.peerId
    this.health = new LocalHealth({
      scoreMax: this.features.localHealth ? deps.options.localHealthMax : 0,
      delayStepMs: deps.options.ackTimeoutFloorMs,
    })
    this.isolation = new IsolationDetector(deps.options)
  }

  /** O(N) after a change of the table, else O(1). */
  get roles(): Roles {
    if (this.#roles?.version !== this.version) {
      // A node that joins has yet to learn of the oldest members.
      const roles = this.#findRoles(this.isJudging ? this.#standIns : [])
      this.#roles = { version: this.version, roles }
      this.#standIns = roles.standIns
    }
    return this.#roles.roles
  }

  /**
   * Lets the oldest spare members replace the stand-ins, so that all nodes end up with the same.
   * One that has just returned may be the first sign of a new cut, so it has to stay a while.
   */
  reviewStandIns(nowMs: number): void {
    if (this.#standIns.length === 0 || !this.roles.hasMajority) return
    const { standIns } = this.#findRoles([])
    const isSteady = (peerId: string): boolean => {
      const entry = this.table.get(peerId)
      return (
        entry === undefined || (entry.state === 'alive' && nowMs - entry.stateSinceMs > STEADY_MS)
      )
    }
    if (!standIns.every(isSteady)) return
    this.#standIns = standIns
    this.#roles = null
  }

  #findRoles(incumbents: readonly string[]): Roles {
    const own = { signed: this.self, state: 'alive', removedBy: null } as const
    const facts = { voters: this.#voters, needsMajority: this.#needsMajority, incumbents }
    return new Roles([own, ...this.table.entries()], facts)
  }

  setVoters(peerIds: readonly string[]): void {
    this.#voters = new Set(peerIds)
    this.#roles = null
  }

  /** False while joining and after leaving: then this node accuses nobody and passes nothing on. */
  get isJudging(): boolean {
    return this.phase === 'alive'
  }

  /** True when this node has heard nobody for a while, so it is this node that is cut off. */
  isIsolated(nowMs: number): boolean {
    // After a stall, a caller may ask before the overdue deadlines have revealed it.
    const ranUntilMs = Math.min(nowMs, this.deadlines.nextMs() ?? nowMs)
    return (
      this.isJudging &&
      this.table.active.size > 0 &&
      this.isolation.isSilent(ranUntilMs, this.counters.pingsSent)
    )
  }

  /** Records that a message from another member has arrived. */
  noteHeard(nowMs: number): void {
    this.isolation.note(nowMs, this.counters.pingsSent)
  }

  /**
   * Marks a member as busy: it is overloaded, or answered so late that it had to refute a
   * suspicion.
   */
  noteBusy(nowMs: number, entry: MemberEntry): void {
    entry.busyUntilMs = nowMs + BUSY_PERIODS * this.options.probeIntervalMs
  }

  emit(effect: MembershipEffect): void {
    this.#effects.push(effect)
  }

  emitEvent(
    nowMs: number,
    type: MemberEventType,
    { signed: { record } }: MemberEntry,
    facts: Pick<MemberEvent, 'from' | 'reason'> & Partial<MemberEvent>,
  ): void {
    if (TOPOLOGY_CHANGES.has(type)) this.counters.topologyChanges++
    this.emit({
      kind: 'event',
      event: {
        type,
        atMs: nowMs,
        record,
        sinceProbeMs: null,
        evidence: null,
        suspectedBy: null,
        confirmedBy: [],
        probeMs: null,
        suspicionMs: null,
        ...facts,
      },
    })
  }

  /** Ends a call and returns its effects. */
  takeEffects(): MembershipEffect[] {
    const effects = this.#effects
    this.#effects = []
    this.isSelfFresh = false
    return effects
  }
}
