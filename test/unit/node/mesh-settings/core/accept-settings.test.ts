import { expect, it } from 'vitest'
import type { SettingRecord } from '../../../../../src/node/mesh-settings/core/records.ts'
import {
  REMOVALS_REMEMBERED_MAX,
  acceptSettings,
  hasGoneBack,
} from '../../../../../src/node/mesh-settings/core/accept-settings.ts'

const recordOf = (key: string, value: string | null, atWallMs: number): SettingRecord => ({
  key,
  value,
  atWallMs,
  version: atWallMs,
  by: 'ann',
  node: 'db1',
  peerId: 'one',
  earlier: [],
})
const mapOf = (...records: readonly SettingRecord[]) =>
  new Map(records.map((record) => [record.key, record]))
const open = { mayChange: () => true, mayRollBack: false }

it('notices a group whose log has gone back, also after later changes', () => {
  const before = mapOf(recordOf('a', 'new', 5), recordOf('b', 'added', 6))
  const later = recordOf('c', 'later', 9)
  const short = mapOf(recordOf('a', 'new', 5))
  const { accepted } = acceptSettings(before, short, { ...open, mayRollBack: true })
  expect(hasGoneBack(before, short)).toBe(true)
  expect(hasGoneBack(accepted, mapOf(...short.values(), later))).toBe(true)
  expect(hasGoneBack(before, mapOf(recordOf('a', 'old', 2), later))).toBe(true)
  expect(hasGoneBack(before, mapOf(...before.values(), later))).toBe(false)
})

it('lets voters return to earlier settings, as after a recovery', () => {
  const before = mapOf(recordOf('a', 'new', 5), recordOf('b', 'added', 6))
  const agreed = mapOf(recordOf('a', 'old', 2))
  expect(acceptSettings(before, agreed, open)).toEqual({ accepted: agreed, refused: new Map() })
  const guarded = acceptSettings(before, agreed, { ...open, mayRollBack: true })
  expect(Array.from(guarded.accepted.values(), ({ value }) => value)).toEqual(['new', 'added'])
  expect(Array.from(guarded.refused.values(), ({ refusal }) => refusal)).toEqual([
    'older',
    'missing',
  ])
})

it('remembers the latest removals only', () => {
  const removals = Array.from({ length: REMOVALS_REMEMBERED_MAX + 1 }, (_, index) =>
    recordOf(`databases.${index}`, null, index + 1),
  )
  const { accepted, refused } = acceptSettings(mapOf(...removals), new Map(), {
    ...open,
    mayRollBack: true,
  })
  expect([accepted.size, accepted.has('databases.0'), refused.size]).toEqual([
    REMOVALS_REMEMBERED_MAX,
    false,
    0,
  ])
})
