import { expect, it } from 'vitest'
import { tunnelFindings } from '../../../../../src/cli/commands/doctor/read-checks.ts'
import { ReadShares } from '../../../../../src/queries/routing/read-shares.ts'

it.each([
  [2_000, 1_000, [expect.stringMatching(/^50% of the reads of shop .*servers=all'$/)]],
  [999, 999, []],
  [5_000, 1_000, []],
])('of %i reads, %i are short and pass through a peer', (total, short, expected) => {
  const shares = new ReadShares({ clock: { nowMs: () => 0 }, nameOf: (peerId) => peerId })
  for (let read = 0; read < total; read++) {
    shares.count('shop', 'db1', null)
    if (read < short) shares.countShortThroughPeer('shop')
  }
  const findings = tunnelFindings([{ database: 'shop', reads: shares.recent('shop')! }])
  expect(findings.map(({ text, remedy }) => `${text} ${remedy}`)).toEqual(expected)
})
