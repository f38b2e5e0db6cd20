import { describe, expect, it } from 'vitest'
import type { Command } from '../../../../src/coordination/core/commands.ts'
import {
  Coordinator,
  type CoordinatorEffect,
} from '../../../../src/coordination/core/coordinator.ts'

const here = { term: 2, peerId: 'one', isSelf: true }
const elsewhere = { term: 3, peerId: 'two', isSelf: false }
const from = { peerId: 'three', number: 7 }
const idOf = (digit: string): string => digit.repeat(32)
const notLeader = (leaderPeerId: string | null, to = from): CoordinatorEffect => ({
  kind: 'answer',
  to,
  answer: { kind: 'not-leader', leaderPeerId },
})

function claimCommand(digit: string): Command {
  const holder = { peerId: 'three', name: 'three', purpose: '' }
  const claim = { id: idOf(digit), lease: 'report', holder, ttlMs: 1_000 }
  return { id: claim.id, atWallMs: 1, kind: 'claim', claim }
}

function apply(coordinator: Coordinator, index: number, command: Command): CoordinatorEffect[] {
  return coordinator.handleApplied(0, [{ index, term: here.term, command }])
}

/** Creates a leader since time 0, with the claim `a` of an earlier term. */
function createLeader(): Coordinator {
  const coordinator = new Coordinator(null)
  coordinator.handleApplied(0, [{ index: 1, term: 1, command: claimCommand('a') }])
  coordinator.handleLeaderChanged(0, here)
  coordinator.handleApplied(0, [{ index: 2, term: here.term, command: null }])
  return coordinator
}

describe('a voter with the agreed state', () => {
  it('names the leader when it does not lead itself', () => {
    const coordinator = new Coordinator(null)
    const ask = (): CoordinatorEffect[] => coordinator.handleRequest(0, from, { kind: 'leases' })
    expect(ask()).toEqual([notLeader(null)])
    coordinator.handleLeaderChanged(0, elsewhere)
    expect(ask()).toEqual([notLeader('two')])
  })

  it('answers a command once it is applied, and a repeated one with it', () => {
    const coordinator = createLeader()
    const command = claimCommand('b')
    const request = { kind: 'command', command } as const
    const again = { ...from, number: 8 }
    expect(coordinator.handleRequest(0, from, request)).toEqual([{ kind: 'propose', command }])
    expect(coordinator.handleRequest(0, again, request)).toEqual([])
    const reply = { kind: 'claim', state: { kind: 'waiting', ahead: 1 } }
    expect(apply(coordinator, 3, command)).toMatchObject([
      { to: from, answer: { reply } },
      { to: again, answer: { reply } },
      { kind: 'changed', change: { kind: 'claim-waits' } },
    ])
  })

  it('answers reads once they are confirmed, and no later ones', () => {
    const coordinator = createLeader()
    const ask = (number: number): CoordinatorEffect[] =>
      coordinator.handleRequest(0, { ...from, number }, { kind: 'values', prefix: '' })
    expect([...ask(1), ...ask(2), ...ask(3)]).toEqual(
      [1, 2, 3].map((number) => ({ kind: 'read', number })),
    )
    const values = { kind: 'values', values: [] }
    expect(coordinator.handleReadReady(2)).toMatchObject([
      { to: { number: 1 }, answer: values },
      { to: { number: 2 }, answer: values },
    ])
    expect(coordinator.handleReadsFailed()).toEqual([notLeader(null, { ...from, number: 3 })])
  })

  it('counts claims anew once it has applied everything of earlier leaders', () => {
    const coordinator = new Coordinator(null)
    coordinator.handleApplied(0, [{ index: 1, term: 1, command: claimCommand('a') }])
    coordinator.handleLeaderChanged(0, here)
    expect(coordinator.nextDeadlineMs()).toBeNull()
    coordinator.handleApplied(400, [{ index: 2, term: here.term, command: null }])
    expect(coordinator.nextDeadlineMs()).toBe(1_400)
    expect(coordinator.handleTimeout(1_399, 0)).toEqual([])
    expect(coordinator.handleTimeout(1_400, 5)).toMatchObject([
      { command: { kind: 'remove-claims', claimIds: [idOf('a')], cause: 'expired', atWallMs: 5 } },
    ])
    coordinator.handleLeaderChanged(1_400, elsewhere)
    expect(coordinator.nextDeadlineMs()).toBeNull()
  })

  it('keeps a claim from the arrival of its renewal, and none whose removal is under way', () => {
    const coordinator = createLeader()
    const renew = { kind: 'renew', claimIds: [idOf('a')] } as const
    coordinator.handleRequest(900, from, renew)
    expect(coordinator.handleTimeout(1_899, 0)).toEqual([])
    expect(coordinator.handleReadReady(1)).toMatchObject([
      { answer: { states: [{ kind: 'held', token: 1 }] } },
    ])
    const [removal] = coordinator.handleTimeout(1_900, 0)
    if (removal?.kind !== 'propose') throw new Error('the claim has not ended')
    coordinator.handleRequest(1_901, from, renew)
    coordinator.handleRequest(1_901, { ...from, number: 8 }, { kind: 'leases' })
    // Other nodes still see the claim.
    expect(coordinator.handleReadReady(3)).toMatchObject([
      { to: { number: 8 }, answer: { leases: [{ name: 'report' }] } },
    ])
    expect(coordinator.handleRefused(1_902, removal.command, 'transferring')).toEqual([])
    coordinator.handleRequest(1_903, { ...from, number: 9 }, renew)
    expect(coordinator.handleReadReady(4)).toEqual([])
    expect(coordinator.handleTimeout(1_902 + 250, 0)).toMatchObject([
      { command: { kind: 'remove-claims' } },
    ])
    const gone = { kind: 'renewed', states: [{ kind: 'gone' }] }
    expect(apply(coordinator, 3, removal.command)).toMatchObject([
      { to: from, answer: gone },
      { to: { number: 9 }, answer: gone },
      { kind: 'changed' },
    ])
  })

  it('sends all waiting requesters to the next leader when it is deposed', () => {
    const coordinator = createLeader()
    const command = claimCommand('b')
    coordinator.handleRequest(0, from, { kind: 'command', command })
    coordinator.handleRequest(0, { ...from, number: 8 }, { kind: 'leases' })
    expect(coordinator.handleLeaderChanged(0, elsewhere)).toEqual([
      notLeader('two'),
      notLeader('two', { ...from, number: 8 }),
    ])
    expect(apply(coordinator, 3, command)).toMatchObject([{ kind: 'changed' }])
  })

  it('is busy when consensus is, or when too many wait', () => {
    const coordinator = createLeader()
    const busy = [{ kind: 'answer', to: from, answer: { kind: 'busy' } }]
    const command = claimCommand('b')
    coordinator.handleRequest(0, from, { kind: 'command', command })
    expect(coordinator.handleRefused(0, command, 'overloaded')).toEqual(busy)
    for (let count = 0; count < 16_384; count++)
      coordinator.handleRequest(0, from, { kind: 'leases' })
    expect(coordinator.handleRequest(0, from, { kind: 'leases' })).toEqual(busy)
    expect(coordinator.handleReadReady(20_000)).toHaveLength(16_384)
    expect(coordinator.handleRequest(0, from, { kind: 'leases' })).toMatchObject([{ kind: 'read' }])
  })
})
