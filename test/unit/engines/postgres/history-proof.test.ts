import { expect, it } from 'vitest'
import { HistoryProof } from '../../../../src/engines/postgres/core/history-proof.ts'

it.each([
  ['is level with the primary', 200n, 200n, [], true],
  ['has caught up with a busy primary', 200n, 300n, [150n], true],
  ['is ahead of the primary', 300n, 200n, [], false],
  ['is where a twin is, too', 200n, 200n, [200n], false],
  ['may be on its way to a twin', 200n, 300n, [400n], false],
  ['is at the start of a segment', 1n << 24n, 1n << 24n, [], false],
])('judges a replica that %s', (_, replayed, primary, twins, isProved) => {
  const proof = new HistoryProof()
  expect(proof.compare({ replayed: 100n, commit: 'a', primary: 120n, twins })).toBe(false)
  expect(proof.compare({ replayed, commit: 'b', primary, twins })).toBe(isProved)
  expect(proof.isProved).toBe(isProved)
})
