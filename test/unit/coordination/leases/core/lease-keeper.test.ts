import { beforeEach, expect, it } from 'vitest'
import { LeaseKeeper } from '../../../../../src/coordination/leases/core/lease-keeper.ts'

const ttlMs = 9_000
const held = { kind: 'held', token: 5 } as const
const waiting = { kind: 'waiting', ahead: 1 } as const
let keeper: LeaseKeeper

beforeEach(() => {
  keeper = new LeaseKeeper()
})

it('a lease is renewed after a third of its time, counted from the sending', () => {
  expect(keeper.add(100, { id: 'a', ttlMs, sentMs: 0 }, held)).toEqual([
    { kind: 'held', claimId: 'a', token: 5 },
  ])
  expect(keeper.nextDeadlineMs()).toBe(3_000)
  expect(keeper.handleTimeout(3_000)).toEqual([{ kind: 'renew', claimIds: ['a'] }])
  // A second renewal waits for the first.
  expect(keeper.handleTimeout(4_000)).toEqual([])
  expect(keeper.handleStates(5_000, 3_000, ['a'], [held])).toEqual([])
  expect(keeper.nextDeadlineMs()).toBe(6_000)
})

it('a lease is lost before another node can get it, even if no answer ever comes', () => {
  keeper.add(0, { id: 'a', ttlMs, sentMs: 0 }, held)
  keeper.handleTimeout(3_000)
  const endMs = keeper.nextDeadlineMs() ?? 0
  expect(endMs).toBeLessThan(ttlMs)
  expect(keeper.heldUntilMs('a')).toBe(endMs)
  expect(keeper.handleTimeout(endMs)).toEqual([{ kind: 'lost', claimId: 'a', wasHeld: true }])
  expect(keeper.heldUntilMs('a')).toBeNull()
  // A late answer changes nothing.
  expect(keeper.handleStates(ttlMs, 3_000, ['a'], [held])).toEqual([])
})

it('a renewal that failed is tried again until the lease ends', () => {
  keeper.add(0, { id: 'a', ttlMs, sentMs: 0 }, held)
  let attempts = 0
  while (keeper.heldUntilMs('a') !== null) {
    const nowMs = keeper.nextDeadlineMs() ?? 0
    if (!keeper.handleTimeout(nowMs).some(({ kind }) => kind === 'renew')) continue
    attempts++
    expect(keeper.handleFailure(nowMs)).toEqual([])
  }
  expect(attempts).toBeGreaterThan(3)
  expect(attempts).toBeLessThan(20)
})

it('a queued claim holds the lease as soon as its turn has come', () => {
  expect(keeper.add(0, { id: 'a', ttlMs, sentMs: 0 }, waiting)).toEqual([])
  expect(keeper.handleClaimsChanged(1_000)).toEqual([{ kind: 'renew', claimIds: ['a'] }])
  expect(keeper.handleStates(1_010, 1_000, ['a'], [held])).toEqual([
    { kind: 'held', claimId: 'a', token: 5 },
  ])
})

it('a claim that the quorum removed is lost', () => {
  keeper.add(0, { id: 'a', ttlMs, sentMs: 0 }, held)
  keeper.handleTimeout(3_000)
  expect(keeper.handleStates(3_010, 3_000, ['a'], [{ kind: 'gone' }])).toEqual([
    { kind: 'lost', claimId: 'a', wasHeld: true },
  ])
  expect(keeper.nextDeadlineMs()).toBeNull()
})

it('claims that are due soon share a renewal', () => {
  for (const [index, id] of ['a', 'b', 'c'].entries())
    keeper.add(index * 100, { id, ttlMs, sentMs: index * 100 }, held)
  expect(keeper.handleTimeout(3_000)).toEqual([{ kind: 'renew', claimIds: ['a', 'b', 'c'] }])
})
