import { describe, expect, it } from 'vitest'
import { PeerLoads } from '../../../../src/mesh/load/core/peer-loads.ts'
import type { DatabaseOffer } from '../../../../src/mesh/membership/core/types.ts'
import { testDatabases } from '../../../support/databases.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { silentLog } from '../../../support/log.ts'

const replica = { name: 'users', role: 'replica', engine: 'duckdb' } as const
const primary = { ...replica, role: 'primary' } as const

function setUp({ isPrimaryHere }: { readonly isPrimaryHere: boolean }) {
  const warnings: string[] = []
  const loads = new PeerLoads()
  let sequence = 0
  const { setMember, forgetMember } = testDatabases({
    engines: isPrimaryHere ? [fakeEngine({ database: 'users', role: 'primary' })] : [],
    loads,
    log: { ...silentLog, warn: (_fields, message) => warnings.push(message) },
  })
  return {
    forgetMember,
    /** Returns the warnings that the member's record causes. */
    note: (peerId: string, offer: DatabaseOffer): string[] => {
      setMember(peerId, [offer])
      return warnings.splice(0)
    },
    setReady: (peerId: string, isReady: boolean) =>
      loads.handleSnapshot(0, {
        peerId,
        sequence: ++sequence,
        atWallMs: sequence,
        cpuPercent: 0,
        memoryPercent: 0,
        memoryBytes: 0,
        processCpuPercent: 0,
        eventLoopDelayMs: 0,
        inFlight: 0,
        overloaded: false,
        drill: false,
        readyDatabases: isReady ? ['users'] : [],
        lagsMs: {},
      }),
  }
}

describe('the owner of a database with rival primaries', () => {
  it('reports a second primary of a database, and no replica', () => {
    const { note } = setUp({ isPrimaryHere: true })
    expect(note('a', replica)).toEqual([])
    expect(note('b', primary)).toEqual([
      expect.stringContaining('b is a second primary of the database users'),
    ])
  })

  it('reports it once, even when the other record changes', () => {
    const { note } = setUp({ isPrimaryHere: true })
    expect(note('b', primary)).toHaveLength(1)
    expect(note('b', primary)).toEqual([])
    expect(note('b', replica)).toEqual([])
    expect(note('b', primary)).toHaveLength(1)
  })

  it('forgets members that left', () => {
    const { note, forgetMember } = setUp({ isPrimaryHere: false })
    note('r', replica)
    note('a', primary)
    expect(note('b', primary)).toHaveLength(1)
    forgetMember('a')
    forgetMember('b')
    expect(note('c', primary)).toEqual([])
  })

  it('ignores primaries that are not ready, as after a failover', () => {
    const { note, setReady } = setUp({ isPrimaryHere: false })
    note('pg1', primary)
    setReady('pg1', false)
    expect(note('pg2', primary)).toEqual([])
    expect(note('pg1', primary)).toEqual([])
    setReady('pg1', true)
    expect(note('pg1', primary)).toHaveLength(1)
  })

  it('suggests a step that fits a database server', () => {
    const { note } = setUp({ isPrimaryHere: true })
    expect(note('b', { ...primary, engine: 'postgres' })).toEqual([
      expect.stringMatching(/stop one of the two servers, or make it a replica of the other$/),
    ])
  })
})
