/** Builds the membership machine's components in order; each gets the earlier ones that it uses. */
import type { Random } from '../../../base/core/random.ts'
import { DirectPings } from './detection/direct-pings.ts'
import { Findings } from './detection/findings.ts'
import { Prober } from './detection/prober.ts'
import { Relays } from './detection/relays.ts'
import { Watches } from './detection/watches.ts'
import type { MembershipFeatures } from './features.ts'
import { Outbox } from './gossip/outbox.ts'
import { PushPull } from './gossip/push-pull.ts'
import { Beliefs } from './members/beliefs.ts'
import { Lifecycle } from './members/lifecycle.ts'
import { OwnRecord, type Signer } from './members/own-record.ts'
import { TableMerge } from './members/table-merge.ts'
import type { MembershipOptions } from './options.ts'
import { SharedState } from './shared-state.ts'
import type { MemberRecord } from './types.ts'

export interface MembershipMachineDeps extends Signer {
  /** The node's own record, unsigned; its incarnation is the unix milliseconds of this start. */
  readonly record: MemberRecord
  readonly options: MembershipOptions
  readonly random: Random
  /** Bytes that one datagram carries beside header and seal. */
  readonly packetBudgetBytes: number
  /** See `RoleFacts`. */
  readonly needsMajority?: boolean
  /**
   * Unix milliseconds at time 0 of the machine's clock. Members agree by it on who probes whom, so
   * 0 is right when all machines share one clock.
   */
  readonly wallOffsetMs?: number
  /**
   * Time from each multiple of the probe interval to the probe, for a process that wakes up then
   * anyway. By default it is random, so that machines with one clock do not probe in step.
   */
  readonly probePhaseMs?: number
  /** All features, unless an experiment switches some off. */
  readonly features?: Partial<MembershipFeatures>
}

export class Components {
  readonly shared: SharedState
  readonly outbox: Outbox
  readonly own: OwnRecord
  readonly pings: DirectPings
  readonly prober: Prober
  readonly relays: Relays
  readonly watches: Watches
  readonly lifecycle: Lifecycle
  readonly beliefs: Beliefs
  readonly tableMerge: TableMerge
  readonly findings: Findings
  readonly pushPull: PushPull

  constructor(deps: MembershipMachineDeps) {
    const shared = new SharedState({ ...deps, self: deps.signRecord(deps.record) })
    const outbox = new Outbox(shared, deps.packetBudgetBytes)
    const pings = new DirectPings(shared)
    this.shared = shared
    this.outbox = outbox
    this.pings = pings
    this.own = new OwnRecord(shared, outbox, deps)
    this.prober = new Prober(shared, outbox, pings, {
      onUnreachable: (nowMs, probe) => {
        this.findings.handleUnreachable(nowMs, probe)
      },
      onProbationPassed: (nowMs, target) => {
        this.lifecycle.endProbation(nowMs, target)
      },
    })
    this.relays = new Relays(shared, outbox, pings)
    this.watches = new Watches(shared, outbox, pings, {
      onFound: (nowMs, finding) => {
        this.findings.handleFound(nowMs, finding)
      },
      onAgreed: (nowMs, finding, confirmedBy) => {
        this.findings.handleAgreed(nowMs, finding, confirmedBy)
      },
      onOverdue: (nowMs, subject) => {
        this.findings.failProbation(nowMs, subject)
      },
      onHung: (nowMs, watch) => {
        this.findings.handleHung(nowMs, watch)
      },
    })
    this.lifecycle = new Lifecycle(shared, pings, this.prober, this.watches)
    this.beliefs = new Beliefs(this)
    this.tableMerge = new TableMerge(this)
    this.findings = new Findings(this)
    this.pushPull = new PushPull(shared)
  }
}
