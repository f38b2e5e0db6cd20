import { expect, it } from 'vitest'
import {
  keeperAmong,
  RIVALRY_MS,
} from '../../../../../src/databases/replication/core/first-primary.ts'

const [early, late] = [
  { peerId: 'b', startedMs: 1, isSource: false },
  { peerId: 'a', startedMs: 2, isSource: false },
]

it('a new primary steps back at once, even if its clock says that it started first', () => {
  expect(keeperAmong(early, [late], { isNew: true, rivalryMs: 0 })).toBe(late)
})

it('of two established primaries, only the later one steps back, and not at once', () => {
  const met = { isNew: false, rivalryMs: RIVALRY_MS }
  expect(keeperAmong(late, [early], { ...met, rivalryMs: 0 })).toBeNull()
  expect(keeperAmong(late, [early], met)).toBe(early)
  expect(keeperAmong(early, [late], met)).toBeNull()
  expect(keeperAmong(early, [{ ...late, isSource: true }], met)?.peerId).toBe('a')
})
