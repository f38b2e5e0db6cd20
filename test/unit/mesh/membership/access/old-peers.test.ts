import { expect, it } from 'vitest'
import { OldPeers, REFUSED_MS } from '../../../../../src/mesh/membership/access/old-peers.ts'
import type { SyncEntry, Update } from '../../../../../src/mesh/membership/core/types.ts'
import { VirtualClock } from '../../../../support/clock.ts'
import { createRecordingLog } from '../../../../support/log.ts'
import { createTestRecord } from '../../../../support/member-records.ts'

function setUp(held?: number) {
  const [clock, log, changes] = [new VirtualClock(), createRecordingLog(), { count: 0 }]
  const handleChange = () => void changes.count++
  const peers = new OldPeers({ incarnationOf: () => held, handleChange, clock, log })
  const signed = (softwareVersion: string, incarnation = 5) => ({
    record: createTestRecord('a', { name: 'oslo', softwareVersion, incarnation }),
  })
  const admits = (version: string, incarnation?: number) =>
    peers.admittedUpdates([{ kind: 'record', signed: signed(version, incarnation) } as Update])
      .length === 1
  return { clock, log, changes, peers, signed, admits }
}

it.each([
  ['0.2.0', false],
  ['0.8.0', false],
  ['0.9.0', true],
  ['0.10.0', true],
  ['1.0.0', true],
])('a running peer of %s is admitted: %s', (version, isAdmitted) => {
  const { peers, admits } = setUp()
  expect([admits(version), peers.isRefused('a')]).toEqual([isAdmitted, !isAdmitted])
})

it('says once how to upgrade, and lets the peer show a new version later', () => {
  const { peers, admits, clock, log } = setUp()
  admits('0.8.0')
  expect(() => peers.check('a')).toThrow('oslo runs version 0.8.0')
  clock.advance(REFUSED_MS)
  expect([peers.isRefused('a'), peers.problem?.code]).toEqual([false, 'ERR_PEER_VERSION'])
  admits('0.8.0')
  expect(log.lines).toEqual([expect.stringContaining('Upgrade through 0.9.0')])
})

it('ends a refusal as soon as it hears of the upgrade', () => {
  const { peers, admits, changes } = setUp()
  admits('0.8.0')
  admits('0.9.0', 4)
  expect(peers.isRefused('a')).toBe(true)
  admits('0.9.0', 6)
  expect([peers.isRefused('a'), peers.problem, changes.count]).toEqual([false, null, 2])
})

it('does not refuse an upgraded member for gossip from before its upgrade', () => {
  const { peers, admits } = setUp(6)
  expect([admits('0.8.0'), peers.isRefused('a')]).toEqual([false, false])
})

it('keeps the rows of failed and stopped members of any version', () => {
  const { peers, signed } = setUp()
  const rows = (...states: string[]) =>
    states.map((state) => ({ state, signed: signed('0.4.0') }) as SyncEntry)
  expect(peers.admittedEntries(rows('failed', 'left'))).toHaveLength(2)
  expect(peers.isRefused('a')).toBe(false)
  expect(peers.admittedEntries(rows('alive', 'suspect'))).toEqual([])
})
