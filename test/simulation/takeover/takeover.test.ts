/** Runs the takeover under faults, and proves that a removed safeguard breaks a rule. */
import { afterEach, expect, it, vi } from 'vitest'
import { KnownRecord } from '../../../src/databases/replication/takeover/core/known-record.ts'
import { SuccessorMachine } from '../../../src/databases/replication/takeover/core/successor-machine.ts'
import { LeaseMachine } from '../../../src/databases/replication/takeover/core/lease-machine.ts'
import { runTakeover } from './scenario.ts'

const SEEDS_MAX = 1_000
const UNSAFE = /old epoch|miss what|is lost/

afterEach(() => vi.restoreAllMocks())

it('loses no acknowledged write, has one writer, and recovers', () => {
  const runs = Array.from({ length: 200 }, (_, seed) => runTakeover(seed))
  for (const what of ['writes', 'reads', 'takeovers', 'handovers', 'kept aside'] as const)
    expect(runs.filter((counts) => counts[what] > 0).length).toBeGreaterThan(20)
})

it.each<[string, () => unknown, RegExp]>([
  [
    'the wait for the follower',
    () => vi.spyOn(LeaseMachine.prototype, 'wantRound').mockReturnValue(0),
    UNSAFE,
  ],
  [
    'the end of the lease',
    () => {
      const { isConfirmed } = LeaseMachine.prototype
      return vi.spyOn(LeaseMachine.prototype, 'isConfirmed').mockImplementation(function (
        this: LeaseMachine,
        _nowMs,
        round,
      ) {
        return isConfirmed.call(this, 0, round)
      })
    },
    UNSAFE,
  ],
  [
    'the wait for the lease',
    () => vi.spyOn(KnownRecord.prototype, 'seenMs', 'get').mockReturnValue(-1e9),
    UNSAFE,
  ],
  [
    'the doubt about an unanswered change',
    () => vi.spyOn(KnownRecord.prototype, 'isInDoubt', 'get').mockReturnValue(false),
    UNSAFE,
  ],
  [
    'the promotion of a follower that the record names',
    () => vi.spyOn(SuccessorMachine.prototype, 'isGranted').mockReturnValue(false),
    /does not recover/,
  ],
])('fails without %s', (_, remove, rule) => {
  remove()
  expect(() => {
    for (let seed = 0; seed < SEEDS_MAX; seed++) runTakeover(seed)
  }).toThrow(rule)
})
