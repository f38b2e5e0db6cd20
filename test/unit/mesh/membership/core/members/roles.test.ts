import { describe, expect, it } from 'vitest'
import type { MemberRecord } from '../../../../../../src/mesh/membership/core/types.ts'
import {
  advance,
  claim,
  createAlive,
  isPing,
  offeredBy,
  packet,
  record,
  recordUpdate,
  signed,
  signedLeave,
} from '../fixtures.ts'

const COPY = { databases: [{ name: 'shop', role: 'replica', engine: 'duckdb' }] } as const
const THREE = { db2: COPY, db3: COPY }

function meshOf(
  others: Record<string, Partial<MemberRecord>>,
  self: Partial<MemberRecord> = COPY,
  needsMajority = false,
) {
  const machine = createAlive([], {}, { record: record('self', 100, self), needsMajority })
  for (const [from, patch] of Object.entries(others))
    machine.handleUpdates(0, { from, updates: [recordUpdate(from, 1, patch)] })
  return {
    machine,
    fail: (peerId: string) => {
      for (const from of Object.keys(others).slice(0, 2))
        machine.handleUpdates(0, { from, updates: [claim('failed', peerId, 1)] })
      expect(machine.stateOf(peerId)).toBe('failed')
    },
    listedAt: (untilMs: number) => {
      advance(machine, untilMs, (effect, nowMs) => {
        if (isPing(effect) && machine.stateOf(effect.to) === 'alive')
          machine.handlePacket(nowMs, effect.to, packet({ ...effect.packet.probe, kind: 'ack' }))
      })
      return machine.members().map((member) => member.signed.record.peerId)
    },
    counted: () =>
      machine
        .members()
        .map((member) => member.signed.record)
        .filter((one) => machine.roles.countsForMajority(one))
        .map(({ peerId }) => peerId),
  }
}

describe('application nodes', () => {
  it('are forgotten a minute after they failed or left, and no sync brings them back', () => {
    const { machine, fail, listedAt } = meshOf({ ...THREE, killed: {}, stopped: {} })
    fail('killed')
    machine.handleUpdates(0, {
      from: 'stopped',
      updates: [{ kind: 'left', leave: signedLeave('stopped', 1) }],
    })
    expect(listedAt(59_000)).toHaveLength(4)
    expect(offeredBy(machine)).toHaveLength(3)
    expect(listedAt(62_000)).toEqual(['db2', 'db3'])
    const row = {
      signed: signed('killed', 1),
      state: 'failed',
      leave: null,
      ageMs: 62_000,
    } as const
    machine.handleSync(62_000, { from: 'db2', entries: [row] })
    expect(machine.member('killed')).toBeUndefined()
  })

  it.each<[string, Partial<MemberRecord>, boolean]>([
    ['a copy', COPY, true],
    ['the role witness', { role: 'witness' }, true],
    ['the role data', { role: 'data' }, true],
    ['a copy and the role application', { ...COPY, role: 'application' }, false],
    [
      'that role and a file that it writes',
      { role: 'application', databases: [{ name: 'own', role: 'primary', engine: 'duckdb' }] },
      true,
    ],
  ])('a failed member with %s', (_, lost, stays) => {
    const { fail, listedAt } = meshOf({ ...THREE, lost })
    fail('lost')
    expect(listedAt(120_000).includes('lost')).toBe(stays)
  })

  it('stay for as long as they vote', () => {
    const { machine, fail, listedAt } = meshOf({ ...THREE, app: {} })
    machine.setVoters(['app'])
    fail('app')
    expect(listedAt(120_000)).toContain('app')
    machine.setVoters([])
    expect(listedAt(125_000)).not.toContain('app')
  })

  it('do not exist in a mesh without a database, unless they say so', () => {
    const { fail, listedAt, counted } = meshOf(
      { a: {}, b: {}, c: {}, app: { role: 'application' } },
      {},
    )
    expect(counted()).toEqual(['a', 'b', 'c'])
    for (const peerId of ['c', 'app']) fail(peerId)
    expect(listedAt(120_000)).toEqual(['a', 'b', 'c'])
  })

  it('are all that a mesh has whose nodes only list servers', () => {
    expect(meshOf({ a: { listsServers: true }, b: {} }, {}).counted()).toEqual([])
  })

  it('fill the count up to three where a minority policy guards the servers that they list', () => {
    const listing = { listsServers: true }
    expect(meshOf({ files: COPY, a: listing, b: listing, c: listing }, {}, true).counted()).toEqual(
      ['files', 'a', 'b'],
    )
  })

  it.each([
    [true, 'a'],
    [false, 'old'],
  ])('an older one that returns, with a cut: %s, leaves the tie to %s', (isCut, standIn) => {
    const young = { nameSinceMs: 9 }
    const { machine, fail, listedAt, counted } = meshOf({ b: young, c: young, a: young, db2: COPY })
    expect(counted()).toContain('a')
    machine.handleUpdates(0, { from: 'old', updates: [recordUpdate('old', 1)] })
    if (isCut) for (const peerId of ['a', 'db2']) fail(peerId)
    listedAt(120_000)
    expect(counted().filter((peerId) => peerId !== 'db2')).toEqual([standIn])
  })

  it('count for no majority', () => {
    expect(meshOf({ ...THREE, a: {}, b: {} }).counted()).toEqual(['db2', 'db3'])
  })

  it('let the oldest break a tie, which the half without it never replaces', () => {
    const young = { nameSinceMs: 9 }
    const { fail, listedAt, counted } = meshOf({ a: young, b: young, db2: COPY, old: {} })
    for (const peerId of ['old', 'db2']) fail(peerId)
    expect(listedAt(120_000)).toContain('old')
    expect(counted()).toEqual(['db2', 'old'])
  })
})
