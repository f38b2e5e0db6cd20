import { expect, it } from 'vitest'
import type { LeaseView } from '../../../../../src/coordination/coordination.ts'
import { FailoverBook } from '../../../../../src/monitoring/failovers/core/failover-book.ts'
import { failoverEvent } from '../../../../../src/monitoring/failovers/views.ts'

/** A mesh in which `a` has the writes of sales, and `leader` leads. */
function mesh(leader = 'w') {
  const book = new FailoverBook()
  const world = { nowMs: 0, leases: [] as LeaseView[] | null, reports: [] as string[] }
  const posts = (writer: string | null, leading: string | null = leader) =>
    book.handlePosts(world.nowMs, [
      { kind: 'writes', name: 'sales', holder: writer },
      { kind: 'leadership', name: null, holder: leading },
    ])
  const until = (untilMs: number) => {
    while ((book.nextDeadlineMs() ?? Infinity) <= untilMs) {
      world.nowMs = Math.max(world.nowMs, book.nextDeadlineMs() ?? 0)
      for (const effect of book.handleTimeout(world.nowMs))
        if (effect.kind === 'report')
          world.reports.push(
            failoverEvent(effect.account, { atWallMs: 0, seenBy: 'w' }, String).reason,
          )
        else if (effect.kind === 'read-leases' && world.leases)
          book.handleLeases(world.nowMs, world.leases)
    }
    world.nowMs = untilMs
    return world.reports
  }
  posts('a')
  return { book, world, posts, until }
}

function lease(name: string, peerId: string, token: number, ttlMs = 10_000): LeaseView {
  const holder = { peerId, name: peerId, purpose: '' }
  return { name, token, holder, ttlMs, sinceWallMs: 0, waiting: [] }
}

it('reports all that a dead node held once, when its last lease has moved', () => {
  const { book, world, posts, until } = mesh('a')
  world.leases = [lease('job', 'a', 1), lease('idle', 'a', 2), lease('long', 'a', 3, 90_000)]
  book.handleReads(0, 'sales', 'a', 1)
  book.handleReads(0, 'sales', 'b', 3)
  book.handleSession(0, 'sales', 'a', null)
  until(50)
  posts('a', 'b')
  until(200)
  book.handleTrouble(200, 'a', 'failed', 0)
  posts(null, 'b')
  until(700)
  posts('b', 'b')
  book.handleSession(700, 'sales', 'a', 'b')
  book.handleReads(700, 'sales', 'b', 1)
  expect(until(9_900)).toEqual([])
  world.leases = [lease('job', 'b', 4), lease('long', 'a', 3, 90_000)]
  expect(until(200_000)).toEqual([
    'a failed, as seen by w. Moved: the writes of sales to b after 700ms; the leadership of the group to b after 50ms; 1 session on sales to b after 700ms; 25 % of the reads of sales to b after 700ms; the lease job to b after 10.2s. Not moved: 1 session on sales (ended with the connection); the lease idle (it is free); the lease long (it stays locked for up to 90 s).',
  ])
  expect(book.nextDeadlineMs()).toBeNull()
})

it.each([
  [true, 'a failed, as seen by w. Moved: the writes of sales to b after 2s.'],
  [
    false,
    'a lost its writes without being declared failed, as seen by w. Moved: the writes of sales to b after 2s.',
  ],
])('reports a takeover during a suspicion; the node fails later: %s', (fails, reason) => {
  const { book, posts, until } = mesh()
  book.handleTrouble(0, 'a', 'suspect', 0)
  until(2_000)
  posts('b')
  book.handleFinding('sales', 'a', { kind: 'taken' })
  expect(until(20_000)).toEqual([])
  if (fails) book.handleTrouble(20_000, 'a', 'failed', 1_000)
  else book.handleWell('a')
  expect(until(200_000)).toEqual([reason])
})

it('reports no handover, election or refuted suspicion, and no node that held nothing', () => {
  const { book, posts, until } = mesh()
  book.handleTrouble(0, 'w', 'suspect', 0)
  book.handleWell('w')
  posts('b', 'b')
  book.handleFinding('sales', 'a', { kind: 'planned' })
  book.handleTrouble(0, 'a', 'failed', 0)
  expect(until(200_000)).toEqual([])
  expect(book.nextDeadlineMs()).toBeNull()
})

it('says at once why writes stay', () => {
  const { book, posts, until } = mesh()
  book.handleTrouble(0, 'a', 'failed', 0)
  posts(null)
  book.handleFinding('sales', 'a', { kind: 'stuck', why: 'failover is manual' })
  expect(until(2_000)).toEqual([
    'a failed, as seen by w. Not moved: the writes of sales (failover is manual).',
  ])
})

it('waits for a minute at most', () => {
  const { book, world, posts, until } = mesh()
  world.leases = null
  book.handleTrouble(0, 'a', 'failed', 0)
  posts(null)
  expect(until(59_000)).toEqual([])
  expect(until(60_000)).toEqual([
    'a failed, as seen by w. Not moved: the writes of sales (no copy has taken them yet); any leases (coordination has not said which it held).',
  ])
})
