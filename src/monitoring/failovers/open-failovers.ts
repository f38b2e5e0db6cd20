/** Feeds the book of failovers with what this node observes, and publishes its accounts. */
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { Database } from '../../databases/database.ts'
import type { TakeoverDeps } from '../../databases/replication/takeover/open-takeover.ts'
import type { QuerySum } from '../../queries/log/relayed-queries.ts'
import type { Observation } from '../open-observation.ts'
import { FailoverBook, type FailoverEffect, type Post } from './core/failover-book.ts'
import { failoverEvent } from './views.ts'

export function openFailovers(
  deps: TakeoverDeps & { readonly observation: Observation },
): Stoppable {
  const { membership, databases, coordination, observation, clock, log } = deps
  const { self, nameOf } = membership
  const { agreement } = coordination
  const book = new FailoverBook()
  const stopping = new AbortController()
  const running = new Set<string>()

  const perform = async (effect: FailoverEffect): Promise<void> => {
    if (effect.kind === 'report') {
      const seen = { atWallMs: clock.wallMs(), seenBy: nameOf(self.peerId) }
      observation.publish(failoverEvent(effect.account, seen, nameOf))
    } else if (effect.kind === 'read-leases') {
      const leases = await (
        agreement.isOpen ? agreement.leases(stopping.signal) : Promise.resolve([])
      ).catch((error: unknown) =>
        log.debug({ err: error }, 'the leases of a lost node are unknown'),
      )
      if (leases) book.handleLeases(clock.nowMs(), leases)
    } else {
      const { judgeWrites } = await import('./judge-writes.ts')
      const database = databases.get(effect.database)
      const move = { from: effect.from, holder: writerOf(database, self.peerId) }
      const finding = await judgeWrites(database, move, deps, stopping.signal)
      if (finding !== null) book.handleFinding(effect.database, effect.from, finding)
    }
  }
  const timer = new MachineTimer(clock, book, (nowMs) => {
    for (const effect of book.handleTimeout(nowMs)) {
      // The book repeats a question until it has an answer.
      const key = JSON.stringify(effect)
      if (running.has(key)) continue
      running.add(key)
      background(perform(effect).finally(() => running.delete(key)))
    }
  })
  const look = (): void => {
    const writes = databases.all().map((database): Post => ({
      kind: 'writes',
      name: database.name,
      holder: writerOf(database, self.peerId),
    }))
    const leadership: Post = { kind: 'leadership', name: null, holder: coordination.group.leader }
    book.handlePosts(clock.nowMs(), [leadership, ...writes])
    timer.rearm()
  }
  const countReads = (query: Omit<QuerySum, 'durationsMs'>, count: number): void => {
    const { access, outcome, sentBy, executedBy, database } = query
    if (access === 'read' && outcome === 'ok' && sentBy === null && executedBy !== null)
      book.handleReads(clock.nowMs(), database, executedBy.peerId, count)
  }

  membership.listeners.add({
    handleEvent: ({ type, atMs, record: { peerId }, sinceProbeMs, probeMs, suspicionMs }) => {
      const signMs = atMs - (sinceProbeMs ?? (probeMs ?? 0) + (suspicionMs ?? 0))
      if (type === 'member-suspected') book.handleTrouble(atMs, peerId, 'suspect', signMs)
      else if (type === 'member-failed') book.handleTrouble(atMs, peerId, 'failed', signMs)
      else if (membership.members.member(peerId)?.state !== 'suspect') book.handleWell(peerId)
      look()
    },
  })
  databases.listeners.add({ handleOffers: look })
  agreement.observe({ handleLeaderChanged: look })
  observation.listeners.add({
    handleQuery: (query) => countReads(query, 1),
    handleQuerySum: (sum) => countReads(sum, sum.durationsMs.length),
    handleEvent: (event) => {
      if (event.type !== 'session-moved' && event.type !== 'session-lost') return
      const { database, peerId, movedTo = null } = event
      if (database === null || peerId === null || movedTo === peerId) return
      book.handleSession(clock.nowMs(), database, peerId, movedTo)
      timer.rearm()
    },
  })
  look()
  return {
    stop: () => {
      timer.stop()
      stopping.abort()
    },
  }
}

/** The PeerId of a node that takes the writes, as the members announce it; null without one. */
function writerOf(database: Database, self: string): string | null {
  // Among equal writers, none takes over from another.
  if (database.cluster !== null) return null
  const own = { peerId: self, offer: database.offer, state: 'alive' }
  const writers = [own, ...database.candidates()]
    .filter(
      ({ state, offer }) => state !== 'failed' && offer !== null && offer.server?.report !== null,
    )
    .map(({ peerId }) => peerId)
    .filter((peerId) => database.isPrimaryAt(peerId))
  return writers.find((peerId) => peerId === database.primary?.peerId) ?? writers.sort()[0] ?? null
}
