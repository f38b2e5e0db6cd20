import { describe, expect, it } from 'vitest'
import { Consensus } from '../../../../../src/coordination/raft/core/consensus.ts'
import {
  foundGroup,
  RECOVERY_GAP,
  recoverGroup,
} from '../../../../../src/coordination/raft/core/founding.ts'
import { DEFAULT_PACE } from '../../../../../src/coordination/raft/core/pace.ts'
import { UNCOMMITTED_BYTES_MAX } from '../../../../../src/coordination/raft/core/replication.ts'
import type { ConsensusEffect, Message } from '../../../../../src/coordination/raft/core/types.ts'
import { Cluster, configurationOf, dataOf, textOf, voterOf } from './cluster.ts'

const textsOf = (cluster: Cluster): string[] =>
  [...cluster.agreed.values()].flatMap((entry) =>
    entry.kind === 'command' ? [textOf(entry.data)] : [],
  )

const propose = (cluster: Cluster, id: string, text: string): void =>
  cluster.do(id, (machine, nowMs) => machine.propose(nowMs, dataOf(text)))

const change = (cluster: Cluster, id: string, voters: string, learners = ''): void =>
  cluster.do(id, (machine, nowMs) =>
    machine.changeConfiguration(nowMs, configurationOf(voters, learners)),
  )

const votersOf = (cluster: Cluster, id: string): string =>
  cluster
    .member(id)
    .machine.configuration.voters.map((voter) => voter.id)
    .join('')

const effectsOf = <Kind extends ConsensusEffect['kind']>(
  cluster: Cluster,
  id: string,
  kind: Kind,
): Array<ConsensusEffect & { readonly kind: Kind }> =>
  cluster
    .member(id)
    .effects.filter((effect): effect is ConsensusEffect & { kind: Kind } => effect.kind === kind)

describe('the log', () => {
  it('brings commands to all, in one order', () => {
    const cluster = new Cluster('abc')
    const { id } = cluster.elect()
    for (const text of ['one', 'two']) propose(cluster, id, text)
    cluster.run(100)
    expect(textsOf(cluster)).toEqual(['one', 'two'])
    for (const { appliedIndex, machine } of cluster.members.values())
      expect([appliedIndex, machine.leader]).toEqual([4, id])
  })

  it('needs nobody else in a group of one', () => {
    const cluster = new Cluster('a')
    cluster.run(10)
    expect(cluster.leader?.machine.commitIndex).toBe(2)
  })

  it('catches up a voter that was away, after the leader has compacted', () => {
    const cluster = new Cluster('abc')
    const { id, machine } = cluster.elect()
    const away = [...cluster.members.keys()].find((other) => other !== id) as string
    cluster.crash(away)
    for (const text of ['one', 'two']) propose(cluster, id, text)
    cluster.run(100)
    cluster.compact(id)
    propose(cluster, id, 'three')
    cluster.restart(away)
    cluster.run(1_000)
    expect(cluster.member(away).appliedIndex).toBe(machine.commitIndex)
    expect(effectsOf(cluster, away, 'restore')).toHaveLength(1)
  })

  it('is sent again to a voter whose disk forgot what it had saved', () => {
    const cluster = new Cluster('abc')
    const { id, machine } = cluster.elect()
    const other = [...cluster.members.keys()].find((one) => one !== id) as string
    const before = cluster.member(other).disk
    for (const text of ['one', 'two']) propose(cluster, id, text)
    cluster.run(100)
    cluster.crash(other)
    cluster.member(other).disk = before
    cluster.restart(other)
    const { messages } = cluster
    propose(cluster, id, 'three')
    cluster.run(3_000)
    expect(cluster.member(other).appliedIndex).toBe(machine.commitIndex)
    expect(cluster.messages - messages).toBeLessThan(100)
  })

  it('refuses commands while too much is not committed', () => {
    const cluster = new Cluster('abc')
    const { id } = cluster.elect()
    cluster.isCut = () => true
    const data = new Uint8Array(UNCOMMITTED_BYTES_MAX / 4)
    for (let i = 0; i < 5; i++) cluster.do(id, (machine, nowMs) => machine.propose(nowMs, data))
    expect(effectsOf(cluster, id, 'refused')).toEqual([{ kind: 'refused', reason: 'overloaded' }])
    cluster.isCut = () => false
    cluster.run(900)
    propose(cluster, id, 'fits again')
    cluster.run(100)
    expect(textsOf(cluster).at(-1)).toBe('fits again')
  })

  it('commits no entry of an earlier term by counting its copies', () => {
    const { snapshot } = foundGroup(voterOf('a'), dataOf(''))
    const saved = {
      ballot: { term: 3, votedFor: null },
      snapshot: { ...snapshot, configuration: configurationOf('abc') },
      entries: [{ index: 2, term: 2, kind: 'command', data: dataOf('old') } as const],
    }
    const pace = DEFAULT_PACE
    const leader = new Consensus({ nowMs: 0, self: 'a', run: '', saved, pace, random: () => 0 })
    const from = { from: 'b', to: 'a', term: 4 }
    leader.handleMessage(1, { ...from, term: 3, kind: 'take-over' })
    leader.handleSaved(2, 1)
    leader.handleMessage(3, { ...from, kind: 'vote-reply', isGranted: true })
    expect(leader.role).toBe('leader')
    const accepted = { ...from, kind: 'append-reply', isAccepted: true, hint: null } as const
    leader.handleMessage(4, { ...accepted, index: 2 })
    expect(leader.commitIndex).toBe(1)
    leader.handleSaved(5, 2)
    leader.handleMessage(6, { ...accepted, index: 3 })
    expect(leader.commitIndex).toBe(3)
  })
})

describe('reads', () => {
  it('share rounds, and need no disk', () => {
    const cluster = new Cluster('abc', { diskMs: () => 100 })
    const { id } = cluster.elect()
    cluster.run(1_000)
    const { messages } = cluster
    for (let number = 1; number <= 1_000; number++) cluster.read(id, number)
    cluster.run(10)
    expect(effectsOf(cluster, id, 'read-ready').map(({ number }) => number)).toEqual([1, 1_000])
    expect(cluster.messages - messages).toBeLessThan(16)
  })

  it('fail at a leader that is deposed, and at anyone else', () => {
    const cluster = new Cluster('abc')
    const { id } = cluster.elect()
    const other = [...cluster.members.keys()].find((one) => one !== id) as string
    cluster.read(other, 1)
    expect(effectsOf(cluster, other, 'reads-failed')).toHaveLength(1)
    cluster.isCut = ({ from, to }) => from === id || to === id
    cluster.read(id, 1)
    cluster.run(5_000)
    expect(effectsOf(cluster, id, 'read-ready')).toEqual([])
    expect(effectsOf(cluster, id, 'reads-failed')).toHaveLength(1)
  })
})

describe('members', () => {
  it('join as learners and become voters by themselves', () => {
    const cluster = new Cluster('a')
    cluster.run(10)
    cluster.add('b')
    cluster.add('c')
    change(cluster, 'a', 'ab')
    expect(effectsOf(cluster, 'a', 'refused')).toEqual([{ kind: 'refused', reason: 'behind' }])
    change(cluster, 'a', 'a', 'bc')
    cluster.run(1_000)
    expect([...'abc'].map((id) => votersOf(cluster, id))).toEqual(['abc', 'abc', 'abc'])
  })

  it('get one snapshot, even if their disks are slow', () => {
    const cluster = new Cluster('a', { diskMs: (id) => (id === 'b' ? 900 : 1) })
    cluster.run(10)
    cluster.add('b')
    let snapshots = 0
    cluster.isCut = ({ kind }) => {
      if (kind === 'snapshot') snapshots++
      return false
    }
    change(cluster, 'a', 'a', 'b')
    cluster.run(5_000)
    expect([votersOf(cluster, 'b'), snapshots]).toEqual(['ab', 1])
  })

  it('change one voter at a time, and only when the last change is committed', () => {
    const cluster = new Cluster('abcde')
    const { id } = cluster.elect()
    cluster.run(100)
    const [first = '', second = '', third = ''] = [...'abcde'].filter((one) => one !== id)
    const without = (...gone: string[]): string =>
      [...'abcde'].filter((one) => !gone.includes(one)).join('')
    change(cluster, id, without(first))
    change(cluster, id, without(first, second))
    cluster.run(100)
    change(cluster, id, without(first, second, third))
    const reasons = effectsOf(cluster, id, 'refused').map(({ reason }) => reason)
    expect([votersOf(cluster, id), ...reasons]).toEqual([without(first), 'too-early', 'too-much'])
  })

  it('learn of their removal, and a removed leader hands over at once', () => {
    const cluster = new Cluster('abc')
    const { id } = cluster.elect()
    cluster.run(100)
    const others = [...'abc'].filter((one) => one !== id).join('')
    const removedMs = cluster.nowMs
    change(cluster, id, others)
    cluster.run(1_000, () => cluster.leader !== undefined && cluster.leader.id !== id)
    expect(cluster.nowMs - removedMs).toBeLessThan(50)
    cluster.run(100)
    const last = effectsOf(cluster, id, 'apply').flatMap(({ entries }) => entries)
    expect(last.at(-1)).toMatchObject({ kind: 'configuration' })
    expect(cluster.member(id).machine.role).toBe('follower')
  })

  it('go on with one voter after most are lost, far beyond the lost entries', () => {
    const lost = new Cluster('abc')
    propose(lost, lost.elect().id, 'kept')
    lost.run(100)
    const { disk } = lost.member('a')
    const cluster = new Cluster('x')
    cluster.add('z', recoverGroup(disk, voterOf('z'), dataOf('state')))
    cluster.crash('x')
    cluster.run(100)
    const { machine } = cluster.member('z')
    expect([machine.role, machine.term > lost.member('a').machine.term]).toEqual(['leader', true])
    expect(machine.commitIndex).toBe(3 + RECOVERY_GAP + 1)
    cluster.add('y')
    change(cluster, 'z', 'z', 'y')
    cluster.run(1_000)
    expect([votersOf(cluster, 'y'), cluster.member('y').appliedIndex]).toEqual([
      'zy',
      machine.commitIndex,
    ])
  })
})

describe('faults', () => {
  it('a disk that fails silences its voter, and a leader hands over first', () => {
    const cluster = new Cluster('abc')
    const { id, machine } = cluster.elect()
    cluster.run(100)
    const failedMs = cluster.nowMs
    cluster.do(id, (_, nowMs) => machine.handleDiskFailed(nowMs))
    cluster.run(1_000, () => cluster.leader !== undefined && cluster.leader.id !== id)
    expect(cluster.nowMs - failedMs).toBeLessThan(50)
    const { term } = machine
    cluster.run(1_000)
    expect([machine.term, machine.nextDeadlineMs()]).toEqual([term, null])
  })

  it('messages that no voter sends are dropped', () => {
    const cluster = new Cluster('abc')
    const { id, machine } = cluster.elect()
    const { term, commitIndex } = machine
    const from = { from: 'stranger', to: id, term }
    const previous = { index: 3, term }
    const entries = [{ index: 9, term, kind: 'start' } as const]
    const gapped = { previous, entries, commit: 99 }
    const odd: Message[] = [
      { ...from, kind: 'append', ...gapped },
      { ...from, to: 'nobody', kind: 'heartbeat', commit: 99, round: 0, run: '' },
      { ...from, kind: 'heartbeat', commit: 99, round: 0, run: '' },
      { ...from, kind: 'append-reply', isAccepted: true, index: 99, hint: null },
      { ...from, from: 'b', kind: 'append-reply', isAccepted: false, index: -1, hint: previous },
      { ...from, kind: 'vote-reply', isGranted: true },
    ]
    for (const message of odd) machine.handleMessage(cluster.nowMs, message)
    expect([machine.droppedMessages, machine.commitIndex]).toEqual([3, commitIndex])
    const follower = [...'abc'].find((one) => one !== id) as string
    const gap: Message = { ...from, from: id, to: follower, kind: 'append', ...gapped }
    cluster.do(follower, (voter, nowMs) => voter.handleMessage(nowMs, gap))
    expect(cluster.member(follower).machine.droppedMessages).toBe(1)
  })
})
