import { describe, expect, it } from 'vitest'
import { type MeshFacts, meshSignals } from '../../../../src/monitoring/alerts/mesh-signals.ts'
import type { MemberView } from '../../../../src/mesh/membership/views.ts'
import type { DatabaseView } from '../../../../src/databases/views.ts'

type Offer = MemberView['record']['databases'][number]

function member(
  name: string,
  state: MemberView['state'],
  offers: ReadonlyArray<Partial<Offer>> = [{}],
  more: Partial<MemberView> = {},
): MemberView {
  return {
    name,
    state,
    record: {
      peerId: `id-${name}`,
      databases: offers.map((offer) => ({ name: 'users', role: 'replica', engine: 'x', ...offer })),
    },
    stateSinceWallMs: 5,
    denied: false,
    removedBy: null,
    ...more,
  } as unknown as MemberView
}

/** A database with a copy on each node; `!` marks one that is not ready, `*` a primary. */
function database(...copies: readonly string[]): DatabaseView {
  return {
    differences: [],
    name: 'users',
    path: null,
    copies: copies.map((text) => ({
      peerId: `id-${text.replaceAll(/[!*]/g, '')}`,
      node: text.replaceAll(/[!*]/g, ''),
      isLocal: false,
      role: text.includes('*') ? 'primary' : 'replica',
      engine: 'x',
      ready: !text.includes('!'),
    })),
  }
}

function reported(
  members: readonly MemberView[],
  databases: readonly DatabaseView[],
  partition: MeshFacts['partition'] = null,
): string[] {
  return meshSignals({
    status: { coordination: null, etcd: null, databases: [] },
    members,
    databases,
    events: [],
    partition,
    monotonicOf: (ms) => ms,
  }).map(({ rule, subject = '', node = null, detail = '' }) =>
    `${rule} ${subject} (${node ?? ''}) ${detail}`.trim(),
  )
}

const usedFrom = (name: string) =>
  ({
    server: { report: null, isOrphaned: true, inUse: { peerId: `id-${name}`, name, sinceMs: 1 } },
  }) as never

describe('meshSignals', () => {
  it('reports which nodes agree through different groups', () => {
    const agreeing = (name: string, coordination?: string, state: MemberView['state'] = 'alive') =>
      member(name, state, [], { record: { databases: [], coordination } as never })
    const one = [agreeing('a', 'b957b2ab'), agreeing('b', 'b957b2ab'), agreeing('c')]
    expect(reported(one, [])).toEqual([])
    expect(reported([...one, agreeing('d', 'etcd', 'left')], [])).toEqual([])
    expect(reported([...one, agreeing('d', 'etcd')], [])).toEqual([
      'coordinationGroups  () b957b2ab on a and b; etcd on d',
    ])
  })

  it('names a failed member, and a database that only it served', () => {
    expect(reported([member('a', 'alive'), member('b', 'failed')], [])).toEqual([
      'memberFailed b (b)',
      'noReadyCopy users (b) b has failed',
    ])
  })

  it('names a stopped member with a copy, and a database that only it served', () => {
    const stopped = 'memberStopped b (b) it holds a copy of users'
    expect(reported([member('b', 'left')], [database('a')])).toEqual([stopped])
    expect(reported([member('b', 'left')], [])).toEqual([
      stopped,
      'noReadyCopy users (b) b was stopped',
    ])
  })

  it('ignores members that left without a copy or were removed', () => {
    const gone = [
      member('b', 'left', []),
      member('c', 'left', [{ role: 'primary' }], { removedBy: 'a' }),
    ]
    expect(reported([member('a', 'alive'), ...gone], [database('a')])).toEqual([])
  })

  it('reports the last of several copies', () => {
    expect(reported([member('a', 'alive')], [database('a')])).toEqual([])
    expect(reported([member('b', 'failed')], [database('a', 'c')])).toEqual(['memberFailed b (b)'])
    expect(reported([], [database('a', 'b!')])).toEqual([
      'lastCopy users (b) on a; the copy on b is not ready',
    ])
    expect(reported([member('b', 'failed')], [database('a')])).toContain(
      'lastCopy users (b) on a; b has failed',
    )
  })

  it('misses neither a follower that has no state yet, nor the primary of a folder', () => {
    const follower = member('b', 'alive', [{ ...(usedFrom('c') as object), engine: 'duckdb' }])
    expect(reported([follower], [database('c*', 'b!')])).toEqual([])
    const lost = (role: Offer['role']) => member('c', 'failed', [{ role, engine: 'duckdb' }])
    expect(reported([follower, lost('replica')], [database('a', 'b')])).toEqual([
      'memberFailed c (c)',
    ])
    expect(reported([follower, lost('primary')], [database('a', 'b')])).toContain(
      'noPrimary users (c) c has failed',
    )
  })

  it('does not miss a primary that is on probation, since it takes writes', () => {
    const returned = member('c', 'failed', [{ role: 'primary' }], { probationUntilWallMs: 1 })
    const members = [member('a', 'alive'), member('b', 'alive'), returned]
    expect(reported(members, [database('a', 'b')])).toEqual(['memberFailed c (c)'])
  })

  it('reports a missing primary only if there was one', () => {
    const replicas = [member('a', 'alive'), member('b', 'alive')]
    expect(reported(replicas, [database('a', 'b')])).toEqual([])
    expect(
      reported([...replicas, member('c', 'failed', [{ role: 'primary' }])], [database('a', 'b')]),
    ).toEqual(['memberFailed c (c)', 'noPrimary users (c) c has failed'])
    expect(reported([member('c', 'failed', [{ role: 'primary' }])], [database('a*', 'b')])).toEqual(
      ['memberFailed c (c)'],
    )
  })

  it('reports the primary that replicas remember as missing, even if its node was stopped', () => {
    const replicas = ['a', 'b'].map((name) => member(name, 'alive', [usedFrom('c')]))
    const databases = [database('a', 'b')]
    expect(reported([...replicas, member('c', 'alive', [{}])], databases)).toEqual([
      'noPrimary users (c) the server of c takes no writes',
    ])
    expect(reported([...replicas, member('c', 'left')], databases)).toEqual([
      'memberStopped c (c) it holds a copy of users',
      'noPrimary users (c) c was stopped',
    ])
    const removed = member('c', 'left', [], { removedBy: 'a' })
    expect(reported([...replicas, removed], databases)).toEqual([
      'noPrimary users (c) c, its last one, was removed',
    ])
  })

  it('leaves members behind a partition to its alert, and names later failures', () => {
    const lost = ['b', 'c'].map((name) => member(name, 'failed', [], { stateSinceWallMs: 1_000 }))
    const later = member('d', 'failed', [], { stateSinceWallMs: 90_000 })
    const partition = { partition: 'p', sinceWallMs: 900, reachable: 3, away: 2, lost: 2 }
    expect(reported([...lost, later], [], partition)).toEqual(['memberFailed d (d)'])
  })
})

it('does not advise rdb restart alone for a member that may be frozen', () => {
  const remedies = meshSignals({
    status: { coordination: null, etcd: null, databases: [] },
    members: [member('a', 'alive', []), member('b', 'failed', [{}], { mayHang: true })],
    databases: [],
    events: [],
    partition: null,
    monotonicOf: (wallMs) => wallMs,
  }).map(({ remedy }) => remedy)
  expect(remedies).toHaveLength(2)
  for (const remedy of remedies)
    expect(remedy).toMatch(/^b may be frozen.*rdb doctor --node b.*kill -KILL PID.*rdb restart/)
})
