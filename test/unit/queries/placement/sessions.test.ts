import { describe, expect, it } from 'vitest'
import { SessionAffinity } from '../../../../src/queries/routing/core/affinity.ts'
import { NO_HINTS } from '../../../../src/sql/hints.ts'
import { WarmPeers } from '../../../../src/queries/routing/core/feedback/warm-peers.ts'
import { Sessions, withTarget } from '../../../../src/queries/placement/sessions.ts'
import { peerView } from '../../../support/contracts/strategy.ts'
import { VirtualClock } from '../../../support/clock.ts'

function setUp(isTableAffine = true) {
  const clock = new VirtualClock()
  const affinity = new SessionAffinity()
  return {
    clock,
    affinity,
    sessions: new Sessions({ affinity, readYourWritesMs: 5_000, isTableAffine, clock }),
  }
}

describe('sessions', () => {
  it('have no peer before their first query', () => {
    expect(withTarget(NO_HINTS, setUp().sessions.targetOf('db', 's', []))).toBe(NO_HINTS)
  })

  it('keep their peer, separately for each name and database', () => {
    const { sessions } = setUp()
    sessions.handleQuery({ database: 'db', access: 'read' }, 's', 'a')
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 's', []))).toEqual({
      ...NO_HINTS,
      stickTo: 'a',
    })
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 't', []))).toBe(NO_HINTS)
    expect(withTarget(NO_HINTS, sessions.targetOf('other', 's', []))).toBe(NO_HINTS)
  })

  it('report their peer and the reason', () => {
    const { clock, sessions } = setUp()
    expect(sessions.targetOf('db', 's', ['t'])).toBeNull()
    sessions.handleTables('db', ['t', 'u'], 'w')
    // A session has its own target; that of the tables is for queries without a session.
    expect([
      sessions.targetOf('db', null, ['u', 't']),
      sessions.targetOf('db', 's', ['t', 'u']),
      sessions.targetOf('db', null, ['t']),
    ]).toEqual([{ why: 'tables', peerId: 'w', forMs: null }, null, null])
    sessions.handleQuery({ database: 'db', access: 'read' }, 's', 'a')
    expect(sessions.targetOf('db', 's', ['t'])).toEqual({
      why: 'session',
      peerId: 'a',
      forMs: null,
    })
    sessions.handleQuery({ database: 'db', access: 'write' }, 's', 'p')
    clock.advance(2_000)
    expect(sessions.targetOf('db', 's', ['t'])).toEqual({
      why: 'written',
      peerId: 'p',
      forMs: 3_000,
    })
    clock.advance(3_000)
    expect(sessions.targetOf('db', 's', ['t'])).toEqual({
      why: 'session',
      peerId: 'a',
      forMs: null,
    })
    expect(setUp(false).sessions.targetOf('db', null, ['t'])).toBeNull()
  })

  it('lose their peer when it is down, and after an hour', () => {
    const { clock, affinity, sessions } = setUp()
    sessions.handleQuery({ database: 'db', access: 'read' }, 's', 'a')
    sessions.handleQuery({ database: 'db', access: 'read' }, 't', 'b')
    affinity.handlePeerDown(0, 'a')
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 's', []))).toBe(NO_HINTS)
    clock.advance(3_600_000)
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 't', []))).toBe(NO_HINTS)
  })

  it('read at the writing node for a while after a write', () => {
    const { clock, sessions } = setUp()
    sessions.handleQuery({ database: 'db', access: 'read' }, 's', 'a')
    sessions.handleQuery({ database: 'db', access: 'write' }, 's', 'p')
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 's', []))).toEqual({
      ...NO_HINTS,
      pinnedTo: 'p',
    })
    clock.advance(4_999)
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 's', [])).pinnedTo).toBe('p')
    clock.advance(1)
    expect(withTarget(NO_HINTS, sessions.targetOf('db', 's', []))).toEqual({
      ...NO_HINTS,
      stickTo: 'a',
    })
  })

  it('read anywhere once the position of their write is known', () => {
    const { clock, sessions } = setUp()
    sessions.handleQuery({ database: 'db', access: 'write' }, 's', 'p')
    expect(sessions.positionOf('db', 's')).toBeNull()
    sessions.handlePosition('db', 's', '7/1/0/10')
    sessions.handlePosition('db', 's', '7/1/0/9')
    expect(sessions.targetOf('db', 's', [])).toBeNull()
    clock.advance(3_600_000)
    expect(sessions.positionOf('db', 's')).toBe('7/1/0/10')
    for (let other = 0; other < 10_000; other++)
      sessions.handlePosition('db', `s${other}`, '7/1/0/1')
    expect(sessions.positionOf('db', 's')).toBeNull()
  })

  it('stay where they write only while that node is healthy, if positions are known', () => {
    const { sessions } = setUp()
    sessions.handlePosition('db', 'other', '7/1/0/10')
    sessions.handleQuery({ database: 'db', access: 'write' }, 's', 'p')
    expect(sessions.targetOf('db', 's', [])).toEqual({ why: 'session', peerId: 'p', forMs: null })
  })

  it('prefer peers with warm tables when configured', () => {
    for (const isWanted of [true, false]) {
      const { sessions } = setUp(isWanted)
      sessions.handleTables('db', ['flights', 'airports'], 'a')
      expect(
        withTarget(NO_HINTS, sessions.targetOf('db', null, ['airports', 'flights'])).warmAt,
      ).toBe(isWanted ? 'a' : null)
      expect(withTarget(NO_HINTS, sessions.targetOf('db', null, ['flights']))).toBe(NO_HINTS)
      expect(withTarget(NO_HINTS, sessions.targetOf('db', null, []))).toBe(NO_HINTS)
    }
  })

  it('remember a limited number of writers, however many others read', () => {
    const { sessions } = setUp()
    for (let session = 0; session < 10_100; session++) {
      sessions.handleQuery({ database: 'db', access: 'write' }, `s${session}`, 'p')
      sessions.handleQuery({ database: 'db', access: 'read' }, `reader${session}`, 'p')
    }
    expect(sessions.targetOf('db', 's99', [])).toBeNull()
    expect(sessions.targetOf('db', 's100', [])).toMatchObject({ why: 'written', peerId: 'p' })
  })
})

describe('tables that were read at a peer', () => {
  it('are warm for all queries, but only bind those with the option', () => {
    const clock = new VirtualClock()
    const sessions = new Sessions({
      affinity: new SessionAffinity(),
      readYourWritesMs: 5_000,
      isTableAffine: true,
      warmPeers: new WarmPeers(),
      clock,
    })
    const peers = [peerView({ peerId: 'a' }), peerView({ peerId: 'b' })]
    expect(sessions.warmed(peers, 'db', ['t'])).toBe(peers)
    sessions.handleTables('db', ['t', 'u'], 'b', 's')
    expect(sessions.warmed(peers, 'db', ['t', 'v']).map(({ warmTables }) => warmTables)).toEqual([
      0, 0.5,
    ])
    expect(sessions.warmed(peers, 'db', [])).toBe(peers)
    expect(sessions.targetOf('db', null, ['t', 'u'])).toBeNull()
    sessions.handleTables('db', ['t', 'u'], 'b')
    expect(sessions.targetOf('db', null, ['t', 'u'])).toMatchObject({ peerId: 'b' })
  })
})
