import { expect, it } from 'vitest'
import { Twins } from '../../../../../../src/mesh/membership/core/members/twins.ts'
import { createTestRecord } from '../../../../../support/member-records.ts'

/** Shows the records of these runs one after the other, each outranking the one before. */
function twinsAfter(...runs: number[]) {
  const twins = new Twins()
  const records = runs.map((datagramEpoch, at) =>
    createTestRecord('b', { datagramEpoch, incarnation: at + 1 }),
  )
  for (const [at, record] of records.slice(1).entries()) twins.handleNewRun(0, records[at]!, record)
  return twins
}

it('names both runs of a member whose run changes back and forth, until that stops', () => {
  const twins = twinsAfter(1, 2, 1, 2)
  expect(twins.of(1_000, 'b')?.map(({ datagramEpoch }) => datagramEpoch)).toEqual([2, 1])
  expect(twins.of(300_000, 'b')).toBeNull()
})

it('notices three runs that take turns', () => {
  expect(twinsAfter(1, 2, 3, 1, 2).of(1_000, 'b')).toHaveLength(2)
})

it.each([
  ['restarts', [1, 2, 3, 4, 5]],
  ['one late record of an earlier run', [1, 2, 1]],
  ['a restart after a twin has gone', [1, 2, 1, 2, 3]],
])('sees no twin in %s', (_what, runs) => {
  expect(twinsAfter(...runs).of(1_000, 'b')).toBeNull()
})
