import { describe, expect, it } from 'vitest'
import { Consensus } from '../../../../../src/coordination/raft/core/consensus.ts'
import { foundGroup } from '../../../../../src/coordination/raft/core/founding.ts'
import { DEFAULT_PACE, FAST_PACE } from '../../../../../src/coordination/raft/core/pace.ts'
import type { Message } from '../../../../../src/coordination/raft/core/types.ts'
import { Cluster, type ClusterOptions, configurationOf, dataOf, voterOf } from './cluster.ts'

const othersThan = (cluster: Cluster, id: string): string[] =>
  [...cluster.members.keys()].filter((other) => other !== id)

/** Reports to voters within `spreadMs` that the first run of a process has ended. */
function report(cluster: Cluster, ended: string, to: readonly string[], spreadMs = 0): void {
  for (const id of to)
    cluster.at(cluster.nowMs + spreadMs * cluster.random(), () =>
      cluster.do(id, (machine, nowMs) =>
        machine.handleProcessEnded(nowMs, { voter: ended, run: `${ended}1` }),
      ),
    )
}

/** Time until a new leader has committed an entry, which a quorum has then acknowledged. */
function failover(
  options: ClusterOptions,
  fail: (cluster: Cluster, leader: string) => void,
): number {
  const cluster = new Cluster('abcde', options)
  const { id } = cluster.elect()
  cluster.run(1_000 * (1 + cluster.random()))
  const { term } = cluster.member(id).machine
  const failedMs = cluster.nowMs
  fail(cluster, id)
  const isReplaced = (): boolean => [...cluster.agreed.values()].some((entry) => entry.term > term)
  expect(cluster.run(30_000, isReplaced)).toBe(true)
  return cluster.nowMs - failedMs
}

function timesOf(
  options: (seed: number) => ClusterOptions,
  fail: (cluster: Cluster, leader: string) => void,
): { readonly median: number; readonly worst: number } {
  const times = Array.from({ length: 30 }, (_, seed) => failover(options(seed), fail))
  times.sort((a, b) => a - b)
  return { median: times[15] as number, worst: times[29] as number }
}

describe('a leader is replaced', () => {
  const crash = (cluster: Cluster, leader: string): void => {
    cluster.crash(leader)
    report(cluster, leader, othersThan(cluster, leader), 60)
  }
  const cutOff = (cluster: Cluster, leader: string): void => {
    cluster.isCut = ({ from, to }) => from === leader || to === leader
  }

  it('as soon as a quorum knows that its process has ended', () => {
    const { median, worst } = timesOf((seed) => ({ seed, diskMs: () => 10 }), crash)
    expect(median).toBeLessThan(90)
    expect(worst).toBeLessThan(150)
  })

  it('even if every disk takes 500 ms', () => {
    const { worst } = timesOf((seed) => ({ seed, diskMs: () => 500, pace: FAST_PACE }), crash)
    expect(worst).toBeLessThan(2_000)
  })

  it('after its silence', () => {
    const slow = timesOf((seed) => ({ seed }), cutOff)
    expect(slow.median).toBeGreaterThan(DEFAULT_PACE.electionMinMs - DEFAULT_PACE.heartbeatMs)
    expect(slow.worst).toBeLessThan(3_000)
    const fast = timesOf((seed) => ({ seed, pace: FAST_PACE }), cutOff)
    expect(fast.worst).toBeLessThan(1_000)
  })
})

it('only one voter campaigns when all learn of the end of a process together', () => {
  const cluster = new Cluster('abcde')
  const { id } = cluster.elect()
  const candidates = new Set<string>()
  cluster.isCut = ({ kind, from }) => {
    if (kind === 'pre-vote') candidates.add(from)
    return false
  }
  cluster.crash(id)
  report(cluster, id, othersThan(cluster, id))
  cluster.run(200)
  expect([...candidates]).toEqual([cluster.leader?.id])
})

it('a voter answers a candidate as soon as it learns of the end of the process itself', () => {
  const cluster = new Cluster('abcde', { diskMs: () => 1 })
  const { id } = cluster.elect()
  const [first = '', ...others] = othersThan(cluster, id)
  cluster.crash(id)
  report(cluster, id, [first])
  cluster.run(10)
  report(cluster, id, others)
  cluster.run(10)
  expect(cluster.leader?.id).toBe(first)
})

describe('a leader stays', () => {
  it.each<[string, ClusterOptions]>([
    ['while disks take 500 ms', { diskMs: () => 500 }],
    ['with the fast pace as well', { diskMs: () => 500, pace: FAST_PACE }],
  ])('%s', (_, options) => {
    const cluster = new Cluster('abcde', options)
    const { id } = cluster.elect()
    for (let i = 0; i < 100; i++) {
      cluster.do(id, (machine, nowMs) => machine.propose(nowMs, dataOf('x')))
      cluster.run(500)
    }
    expect([...cluster.leaders.values()]).toEqual([id])
  })

  it('when a voter returns that was cut off for long', () => {
    const cluster = new Cluster('abc')
    const { id, machine } = cluster.elect()
    const [away = ''] = othersThan(cluster, id)
    cluster.isCut = ({ from, to }) => from === away || to === away
    cluster.run(60_000)
    cluster.isCut = () => false
    cluster.run(5_000)
    expect([machine.role, machine.term]).toEqual(['leader', cluster.member(away).machine.term])
  })

  it('when only a minority knows of the end of a process, or when that was an earlier one', () => {
    const cluster = new Cluster('abcde')
    const { id, machine } = cluster.elect()
    cluster.run(1_000)
    report(cluster, id, othersThan(cluster, id).slice(0, 2))
    cluster.run(10_000)
    for (const other of othersThan(cluster, id))
      cluster.do(other, (voter, nowMs) =>
        voter.handleProcessEnded(nowMs, { voter: id, run: 'earlier' }),
      )
    cluster.run(10_000)
    expect([machine.role, cluster.leaders.size]).toEqual(['leader', 1])
    for (const { machine: voter } of cluster.members.values()) expect(voter.leader).toBe(id)
  })

  it('until it loses its quorum', () => {
    const cluster = new Cluster('abcde')
    const { id, machine } = cluster.elect()
    const [friend] = othersThan(cluster, id)
    const isMinority = (one: string): boolean => one === id || one === friend
    cluster.isCut = ({ from, to }) => isMinority(from) !== isMinority(to)
    cluster.run(2_000)
    expect([machine.role === 'leader', machine.leader]).toEqual([false, null])
    cluster.run(10_000)
    expect(isMinority(cluster.leader?.id ?? id)).toBe(false)
  })
})

it('a leader hands over when it is asked to, and refuses commands meanwhile', () => {
  const cluster = new Cluster('abc')
  const { id } = cluster.elect()
  const [heir = '', other = ''] = othersThan(cluster, id)
  cluster.crash(other)
  cluster.do(id, (machine, nowMs) => machine.transferLeadership(nowMs, other))
  cluster.do(id, (machine, nowMs) => machine.propose(nowMs, dataOf('x')))
  expect(cluster.member(id).effects.at(-1)).toEqual({ kind: 'refused', reason: 'transferring' })
  cluster.run(DEFAULT_PACE.electionMinMs + 1)
  cluster.do(id, (machine, nowMs) => machine.propose(nowMs, dataOf('x')))
  expect(cluster.member(id).effects.at(-1)).toMatchObject({ kind: 'proposed' })
  cluster.do(id, (machine, nowMs) => machine.transferLeadership(nowMs, null))
  cluster.run(20)
  expect(cluster.leader?.id).toBe(heir)
})

describe('a voter', () => {
  const { ballot, snapshot } = foundGroup(voterOf('a'), dataOf(''))
  const saved = {
    ballot,
    snapshot: { ...snapshot, configuration: configurationOf('abc') },
    entries: [{ index: 2, term: 1, kind: 'start' } as const],
  }
  const voter = (disk = saved): Consensus =>
    new Consensus({
      nowMs: 0,
      self: 'a',
      run: '',
      saved: disk,
      pace: DEFAULT_PACE,
      random: () => 0,
    })
  const request = (from: string, last = { index: 2, term: 1 }): Message => {
    const reason = { cause: null, endedRun: null }
    return { kind: 'vote', from, to: 'a', term: 2, last, ...reason }
  }

  it('votes once a term, after the vote is on disk', () => {
    const machine = voter()
    expect(machine.handleMessage(1, request('b'))).toMatchObject([
      { kind: 'save', number: 1, ballot: { term: 2, votedFor: 'b' } },
      { kind: 'send', afterSave: 1, message: { to: 'b', isGranted: true } },
    ])
    const refused = [{ kind: 'send', afterSave: 0, message: { to: 'c', isGranted: false } }]
    expect(machine.handleMessage(2, request('c'))).toMatchObject(refused)
    const restarted = voter({ ...saved, ballot: { term: 2, votedFor: 'b' } })
    expect(restarted.handleMessage(3, request('c'))).toMatchObject(refused)
  })

  it('asks for votes at once, but leads only when its own vote is on disk', () => {
    const machine = voter()
    const from = { from: 'b', to: 'a' }
    const effects = machine.handleMessage(1, { ...from, kind: 'take-over', term: 1 })
    expect(effects.slice(0, 2)).toMatchObject([{ kind: 'save' }, { kind: 'send', afterSave: 0 }])
    for (const voterId of ['b', 'c'])
      machine.handleMessage(2, {
        ...from,
        from: voterId,
        kind: 'vote-reply',
        term: 2,
        isGranted: true,
      })
    expect(machine.role).toBe('candidate')
    machine.handleSaved(3, 1)
    expect(machine.role).toBe('leader')
  })

  it('names no entry to other voters that is not on disk', () => {
    const machine = voter()
    const from = { from: 'b', to: 'a', term: 1 }
    const entries = [{ index: 3, term: 1, kind: 'start' } as const]
    const previous = { index: 2, term: 1 }
    machine.handleMessage(1, { ...from, kind: 'append', previous, entries, commit: 0 })
    const effects = machine.handleMessage(1, { ...from, kind: 'take-over' })
    expect(effects[1]).toMatchObject({ kind: 'send', afterSave: 2 })
  })

  it('refuses a candidate whose log lacks what it has', () => {
    const effects = voter().handleMessage(1, request('b', { index: 1, term: 1 }))
    expect(effects).toMatchObject([{ kind: 'save' }, { message: { isGranted: false } }])
  })
})
