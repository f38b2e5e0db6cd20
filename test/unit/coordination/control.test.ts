import { describe, expect, it, vi } from 'vitest'
import type { Member } from '../../../src/mesh/membership/core/types.ts'
import { coordinationMethods } from '../../../src/coordination/control.ts'
import { groupView } from '../../../src/coordination/group/group-view.ts'
import type { DiskFailure } from '../../../src/coordination/wire/frames.ts'
import type { GroupView } from '../../../src/coordination/views.ts'

function memberIn(state: Member['state'], probationUntilMs: number | null = null): Member {
  return { state, probationUntilMs } as Member
}

/** Returns the view of a node, by default of the voter `self`. `two` and `three` vote, too. */
function viewOf(
  leader: string | null,
  two: Member,
  three: Member,
  diskFailures: readonly DiskFailure[] = [],
  self = 'self',
): GroupView {
  const members = new Map([
    ['two', two],
    ['three', three],
  ])
  return groupView({
    group: {
      belonging: {
        group: { id: 'a', voters: ['self', 'two', 'three'], replaced: [], voterId: null },
      },
      leader,
      term: 1,
      diskFailures,
      lostLogs: [],
    },
    membership: {
      self: { peerId: self, name: self },
      members: { member: (peerId) => members.get(peerId) },
      nameOf: (peerId) => peerId,
      addressesOf: (peerId) => [`/dns4/${peerId}/tcp/7400`],
    },
  })
}

describe('founding a coordination group', () => {
  it.each([
    ['etcd', 'n2 agrees with others through etcd'],
    ['b957b2ab', 'n2 belongs to the coordination group b957b2ab already'],
  ])('is refused while another node agrees through %s', async (coordination, message) => {
    const found = vi.fn(() => Promise.reject(new Error('founded')))
    const belonging = { group: null as object | null }
    const other = { state: 'alive', signed: { record: { peerId: 'n2', coordination } } }
    const { run } = coordinationMethods['coordination-init']
    const deps = {
      coordination: {
        etcd: null,
        agreement: { discoverGroup: () => Promise.resolve() },
        group: { found, belonging },
      },
      membership: {
        members: { self: { record: {} }, members: () => [other] },
        nameOf: (peerId: string) => peerId,
      },
    } as unknown as Parameters<typeof run>[0]
    const init = () => run(deps, {}, new AbortController().signal)
    await expect(init()).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID', message })
    other.state = 'left'
    await expect(init()).rejects.toThrow('founded')
    // A node with a group says so itself.
    Object.assign(other, { state: 'alive' })
    belonging.group = {}
    await expect(init()).rejects.toThrow('founded')
  })
})

describe('the view of the coordination group', () => {
  it('counts suspects as voters only while there is a leader', () => {
    expect(viewOf('self', memberIn('suspect'), memberIn('suspect')).spareVoters).toBe(1)
    expect(viewOf(null, memberIn('suspect'), memberIn('suspect')).spareVoters).toBe(-1)
  })

  it('shows no leader that is down', () => {
    const { leader, voters } = viewOf('two', memberIn('failed'), memberIn('alive'))
    expect([leader, voters.some(({ isLeader }) => isLeader)]).toEqual([null, false])
  })

  it('shows a client no leader without a quorum, although nobody reports its loss', () => {
    const failed = memberIn('failed')
    expect(viewOf('two', memberIn('alive'), failed, [], 'client').leader).toBeNull()
    expect(viewOf('two', memberIn('alive'), failed).leader).toMatchObject({ name: 'two' })
  })

  it('shows a member as up that returned after a failure', () => {
    const returning = memberIn('failed', 30_000)
    expect(viewOf('self', returning, memberIn('failed')).voters).toMatchObject([
      { name: 'self', isUp: true },
      { name: 'two', isUp: true },
      { name: 'three', isUp: false },
    ])
  })

  it('shows where to start the voters that are down', () => {
    const { voters } = viewOf(null, memberIn('failed'), memberIn('alive'))
    expect(voters.map(({ tcpMultiaddrs }) => tcpMultiaddrs)).toEqual([
      undefined,
      ['/dns4/two/tcp/7400'],
      undefined,
    ])
  })

  it('shows why a voter cannot vote although its node is up, and counts it as failed', () => {
    const failures = ['two', 'three'].map((peerId) => ({ peerId, reason: 'no space left' }))
    const view = viewOf('self', memberIn('alive'), memberIn('failed'), failures)
    const three = view.voters.find(({ name }) => name === 'three')
    expect(view.voters[1]).toMatchObject({ isUp: false, problem: 'no space left' })
    expect([three?.isUp, three?.problem]).toEqual([false, undefined])
    expect(view.spareVoters).toBe(-1)
  })
})
