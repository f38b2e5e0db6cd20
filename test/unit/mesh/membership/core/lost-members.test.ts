/** Failures and removals outlast time and restarts. */
import { describe, expect, it } from 'vitest'
import { RESTORED_SILENCE_MS } from '../../../../../src/mesh/membership/core/members/table-merge.ts'
import type { Membership } from '../../../../../src/mesh/membership/core/membership.ts'
import type { SyncEntry } from '../../../../../src/mesh/membership/core/types.ts'
import {
  advance,
  claim,
  createAlive,
  eventsIn,
  offeredBy,
  recordUpdate,
  reportFailed,
  signed,
  signedLeave,
} from './fixtures.ts'

function restored(removedBy: string | null): Membership {
  const machine = createAlive(['a'])
  machine.restore(0, [{ signed: signed('lost', 5), removedBy, ageMs: 1_000 }])
  return machine
}

function sync(machine: Membership, row: Omit<SyncEntry, 'leave'>): string[] {
  const effects = machine.handleSync(0, { from: 'a', entries: [{ ...row, leave: null }] })
  return eventsIn(effects).map(({ type }) => type)
}

function offered(machine: Membership): string | undefined {
  return offeredBy(machine).find((row) => row.signed.record.peerId === 'lost')?.state
}

describe('a lost member', () => {
  it('stays failed beyond the retention, and then stays removed', () => {
    const machine = createAlive(['a', 'b', 'lost'], { tombstoneRetentionMs: 60_000 })
    reportFailed(machine, 0, claim('failed', 'lost', 1, 'a'))
    advance(machine, 200_000)
    expect(offered(machine)).toBe('failed')
    machine.removeMember(200_000, 'lost')
    advance(machine, 400_000)
    expect(offered(machine)).toBe('left')
  })

  it('returns without probation at a new address', () => {
    const machine = createAlive(['a', 'b', 'lost'])
    reportFailed(machine, 0, claim('failed', 'lost', 1, 'a'))
    machine.handleUpdates(1, {
      from: 'lost',
      updates: [recordUpdate('lost', 2, { udpHost: '10.9.9.9' })],
    })
    expect(machine.stateOf('lost')).toBe('alive')
  })
})

describe('a stopped member', () => {
  const copy = { databases: [{ name: 'shop', role: 'replica', engine: 'duckdb' }] } as const
  const rowAt = (incarnation: number, ageMs: number): SyncEntry => ({
    signed: signed('lost', incarnation, 300, copy),
    state: 'left',
    leave: signedLeave('lost', incarnation),
    ageMs,
  })

  function stopped(patch: Partial<typeof copy>, incarnation = 5): Membership {
    const machine = createAlive(['a'], { tombstoneRetentionMs: 60_000 })
    const leave = signedLeave('lost', incarnation)
    machine.handleUpdates(0, {
      from: 'a',
      updates: [recordUpdate('lost', 5, patch), { kind: 'left', leave }],
    })
    return machine
  }

  it('outlasts the retention only with a copy, also at a node that never met it', () => {
    const newcomer = createAlive(['a'], { tombstoneRetentionMs: 60_000 })
    newcomer.handleSync(0, { from: 'a', entries: [rowAt(5, 90_000)] })
    const machines = [stopped(copy), newcomer, stopped({})]
    for (const machine of machines) advance(machine, 200_000)
    expect(machines.map((machine) => machine.countOf('left'))).toEqual([1, 1, 0])
  })

  it.each([5, 6])('that left at incarnation %i is removed where the gossip was missed', (at) => {
    const [remover, other] = [stopped(copy, at), stopped(copy, at)]
    remover.removeMember(0, 'lost')
    expect(other.tableDigest).not.toEqual(remover.tableDigest)
    other.handleSync(0, { from: 'a', entries: offeredBy(remover) })
    expect(other.member('lost')?.removedBy).toBe('a')
    expect(other.tableDigest).toEqual(remover.tableDigest)
  })

  it.each([
    ['the same leave', rowAt(5, 0), 'a'],
    ['a leave before the removal', rowAt(7, 2_000), 'a'],
    ['a leave after the removal', rowAt(7, 500), null],
  ])('that was removed, and has %s elsewhere', (_when, row, removedBy) => {
    const machine = restored('a')
    machine.handleSync(0, { from: 'a', entries: [row] })
    expect(machine.member('lost')).toMatchObject({ state: 'left', removedBy })
  })
})

describe('a member of an earlier run', () => {
  it('is failed at once, but reported to others only later', () => {
    const machine = restored(null)
    expect([machine.stateOf('lost'), offered(machine)]).toEqual(['failed', undefined])
    advance(machine, RESTORED_SILENCE_MS)
    expect(offered(machine)).toBe('failed')
  })

  it('does not count as news from the mesh', () => {
    const machine = createAlive([])
    machine.restore(0, [{ signed: signed('lost', 5), removedBy: null, ageMs: 0 }])
    expect([machine.hasHeardOfMembers, restored(null).hasHeardOfMembers]).toEqual([false, true])
  })

  it('is alive when a member says so', () => {
    expect(sync(restored(null), { signed: signed('lost', 5), state: 'alive' })).toEqual([
      'member-joined',
    ])
  })

  it.each([5, 7])('is removed by a table that has removed incarnation %i', (incarnation) => {
    const machine = restored(null)
    expect(sync(machine, { signed: signed('lost', incarnation), state: 'left' })).toEqual([
      'member-left',
    ])
    expect(machine.member('lost')?.removedBy).toBe('a')
  })

  it.each([
    ['the same run', {}, 0, 'left'],
    ['a run before the removal', { datagramEpoch: 777 }, 2_000, 'left'],
    ['a run after the removal', { datagramEpoch: 777 }, 500, 'failed'],
  ])('that was removed, and has failed elsewhere in %s', (_when, patch, ageMs, state) => {
    const machine = restored('a')
    expect(
      sync(machine, { signed: signed('lost', 7, 300, patch), state: 'failed', ageMs }),
    ).toEqual([])
    expect(machine.stateOf('lost')).toBe(state)
  })
})
