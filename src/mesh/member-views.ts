/** The members with their state, latency and load, as operators see them. */
import { writeHostPort } from '../base/options/values.ts'
import { type Clock, wallOf } from '../base/time/clock.ts'
import type { LatencyPlane } from './latency/open-latency.ts'
import type { LoadPlane } from './load/open-load.ts'
import type { LoadView } from './load/views.ts'
import { probationReason } from './membership/core/members/event-reasons.ts'
import type { Evidence, Member, MemberState, PathFinding } from './membership/core/types.ts'
import type { MembershipPlane } from './membership/open-membership.ts'
import { recordView } from './membership/to-views.ts'
import type { MemberView, ProbationView } from './membership/views.ts'
import type { PeerClocks } from './peer-clocks.ts'
import { isExpected } from './membership/core/members/member-table.ts'

export interface MemberViewsDeps {
  readonly membership: Pick<MembershipPlane, 'members' | 'names' | 'nameOf'> & {
    readonly addresses: Pick<MembershipPlane['addresses'], 'reached'>
    readonly access: Pick<MembershipPlane['access'], 'isAllowed'>
  }
  readonly load: Pick<LoadPlane, 'monitor' | 'peers'>
  readonly latency: Pick<LatencyPlane, 'peers' | 'health'>
  readonly clocks: Pick<PeerClocks, 'aheadMs'>
  readonly startedWallMs: number
  readonly clock: Clock
}

export class MemberViews {
  readonly #deps: MemberViewsDeps

  constructor(deps: MemberViewsDeps) {
    this.#deps = deps
  }

  self(): { readonly name: string; readonly peerId: string } {
    const { members, nameOf } = this.#deps.membership
    const { peerId } = members.self.record
    return { peerId, name: nameOf(peerId) }
  }

  localLoad(): LoadView {
    return loadView(this.#deps.load.monitor.digest())
  }

  /** How far the local clock is ahead of those of the members that are alive, where known. */
  clockOffsets(): Array<{ readonly peerId: string; readonly aheadMs: number }> {
    const { membership, clocks } = this.#deps
    return membership.members.members().flatMap(({ state, signed: { record } }) => {
      const aheadMs = state === 'alive' ? clocks.aheadMs(record.peerId) : null
      return aheadMs === null ? [] : [{ peerId: record.peerId, aheadMs }]
    })
  }

  countByState(): Record<MemberState, number> {
    const { members } = this.#deps.membership
    const counts = { joining: 0, alive: 0, suspect: 0, failed: 0, left: 0 }
    counts[members.selfState]++
    // Operators alert on the failed, so a failed application node counts as left.
    for (const member of members.members())
      if (member.removedBy === null) counts[isExpected(member) ? member.state : 'left']++
    return counts
  }

  /** Lists this node first. Members that an operator removed are left out unless asked for. */
  list({ withRemoved = false }: { readonly withRemoved?: boolean } = {}): MemberView[] {
    const { membership, load, startedWallMs } = this.#deps
    const { members, names } = membership
    const { record } = members.self
    const findings = new Map(members.paths().map(({ peerId, finding }) => [peerId, finding]))
    const probation = members.ownProbation(this.#deps.clock.nowMs())
    const self: MemberView = {
      ...this.self(),
      record: recordView(record),
      local: true,
      state: members.selfState,
      stateSinceWallMs: startedWallMs,
      suspectedBy: [],
      status: load.monitor.overloaded ? 'degraded' : 'healthy',
      latency: null,
      load: { ...this.localLoad(), ageMs: 0 },
      nameConflict: names.isContested(record.name),
      denied: false,
      ...this.#troubles(record.peerId, probation?.untilMs ?? null, probation?.evidence),
      flapping: false,
      removedBy: null,
      path: null,
    }
    const others = members.members().filter(({ removedBy }) => withRemoved || removedBy === null)
    return [self, ...others.map((member) => this.#memberView(member, findings))]
  }

  /** The members on probation, this node first. */
  probations(): ProbationView[] {
    const { members, nameOf } = this.#deps.membership
    const { clock } = this.#deps
    const own = members.ownProbation(clock.nowMs())
    const others = members
      .members()
      .flatMap(({ signed, probationUntilMs, probationFor = 'probe' }) =>
        probationUntilMs === null
          ? []
          : { peerId: signed.record.peerId, untilMs: probationUntilMs, evidence: probationFor },
      )
    const { peerId: selfId } = members.self.record
    return [...(own === null ? [] : [{ ...own, peerId: selfId }]), ...others].map(
      ({ peerId, untilMs, evidence }) => ({
        name: nameOf(peerId),
        local: peerId === selfId,
        untilWallMs: wallOf(clock, untilMs),
        reason: probationReason(evidence),
      }),
    )
  }

  #troubles(
    peerId: string,
    probationUntilMs: number | null,
    evidence: Evidence | undefined,
  ): Pick<MemberView, 'probationUntilWallMs' | 'probationReason' | 'sharedBy'> {
    const { membership, clock } = this.#deps
    const sharedBy = membership.members
      .twinsOf(clock.nowMs(), peerId)
      ?.map(({ udpHost: host, udpPort: port }) => writeHostPort({ host, port }))
      .sort()
    return {
      probationUntilWallMs: probationUntilMs === null ? null : wallOf(clock, probationUntilMs),
      ...(evidence && { probationReason: probationReason(evidence) }),
      ...(sharedBy && { sharedBy }),
    }
  }

  #memberView(member: Member, findings: ReadonlyMap<string, PathFinding>): MemberView {
    const { membership, clock } = this.#deps
    const { health, peers: latencies } = this.#deps.latency
    const { peers: loads } = this.#deps.load
    const { access, names, nameOf } = membership
    const { state, stateSinceMs, suspectedBy, probationUntilMs, flapping, removedBy } = member
    const record = membership.addresses.reached(member.signed.record)
    const { peerId } = record
    const load = loads.get(peerId)
    const latency = latencies.summary(peerId)
    const nowMs = clock.nowMs()
    return {
      record: recordView(record),
      name: nameOf(peerId),
      local: false,
      state,
      stateSinceWallMs: wallOf(clock, stateSinceMs),
      suspectedBy: suspectedBy.map(nameOf),
      ...(member.isDispensable && { isDispensable: true }),
      ...(member.mayHang && { mayHang: true }),
      status: health.assess(member).status,
      latency: latency !== null && latency.samples > 0 ? latency : null,
      nameConflict: names.isContested(record.name),
      denied: !access.isAllowed(peerId),
      ...this.#troubles(peerId, probationUntilMs, member.probationFor),
      flapping,
      removedBy: removedBy === null ? null : nameOf(removedBy),
      path: findings.get(peerId) ?? 'unknown',
      load:
        load === null ? null : { ...loadView(load), ageMs: Math.round(nowMs - load.reportedAtMs) },
      clockAheadMs: state === 'alive' ? this.#deps.clocks.aheadMs(peerId) : null,
    }
  }
}

function loadView({ cpuPercent, memoryPercent, inFlight, overloaded, drill }: LoadView): LoadView {
  return { cpuPercent, memoryPercent, inFlight, overloaded, drill }
}
