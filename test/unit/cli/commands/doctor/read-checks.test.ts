import { expect, it } from 'vitest'
import {
  cheapReadsFinding,
  farPrimaryFindings,
  tunnelFindings,
} from '../../../../../src/cli/commands/doctor/read-checks.ts'
import { ReadShares } from '../../../../../src/queries/routing/read-shares.ts'
import { fake } from '../../../../support/drivers.ts'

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

it('does not repeat the remedy for an overload by short reads', () => {
  const overload = { databases: ['shop'], readsPerSecond: 4_000, endedAgoMs: null }
  const status = { cheapReads: { databases: ['shop'], overload } }
  const reads = { windowMs: 1, total: 2_000, shortThroughPeers: 1_000, servers: [], stays: [] }
  const findings = [
    cheapReadsFinding(fake(status)),
    ...tunnelFindings([{ database: 'shop', reads }], status),
  ]
  expect(findings.map((one) => one?.remedy?.includes('servers=all'))).toEqual([true, false])
})

it('names consistency=node where reads wait for a distant primary', () => {
  const reads = { windowMs: 1, total: 1, servers: [], stays: [] }
  const findings = farPrimaryFindings([
    { database: 'near', reads },
    { database: 'far', reads: { ...reads, questionMs: 70.2 } },
  ])
  expect(findings.map(({ text, remedy }) => `${text} ${remedy}`)).toEqual([
    expect.stringMatching(/^reads of far first wait 70 ms .* consistency=node/),
  ])
})
