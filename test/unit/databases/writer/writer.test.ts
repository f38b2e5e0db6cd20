import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  loadPrimaryMemories,
  savePrimaryMemories,
} from '../../../../src/databases/writer/primaries-file.ts'
import type { CopyServer, ServerReport } from '../../../../src/mesh/membership/core/types.ts'
import type { PrimaryState, QueryEngine } from '../../../../src/engines/engine.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { testDatabases } from '../../../support/databases.ts'

const server = (state: ServerReport['state'], timeline: number, startedUs = 1): ServerReport => ({
  state,
  timeline,
  system: '7',
  startedUs,
})

function engineOf(report: ServerReport): { engine: QueryEngine; reported: PrimaryState[] } {
  const reported: PrimaryState[] = []
  const failover = {
    report: () => report,
    isOrphaned: () => false,
    stalenessMs: () => null,
    position: () => Promise.resolve(null),
    handlePrimary: (state: PrimaryState) => reported.push(state),
    followPosition: () => undefined,
  }
  return { engine: fakeEngine({ database: 'users', failover }), reported }
}

function offers(report: ServerReport, inUse: CopyServer['inUse'] = null) {
  const copy = { report, isOrphaned: false, inUse }
  const users = { name: 'users', role: 'primary', engine: 'postgres', server: copy } as const
  return [users]
}

describe('the primaries that a node knows', () => {
  it('tell the engine that its server was replaced, and log a second primary once', () => {
    const { engine, reported } = engineOf(server('primary', 1))
    const log = createRecordingLog()
    const { databases, setMember } = testDatabases({ engines: [engine], log })
    const users = databases.get('users')
    expect(reported.at(-1)?.refusal).toContain('just started')
    databases.handleJoined()
    expect(reported.at(-1)).toMatchObject({ refusal: null, isUp: true })
    const inUse = { ...users.primary, timeline: 2, peerId: 'b', name: 'b' }
    for (let times = 0; times < 2; times++)
      setMember('b', offers(server('primary', 2, 2), inUse as CopyServer['inUse']))
    expect(reported.at(-1)?.refusal).toContain('the server of b has replaced it')
    expect(users.refusedPrimaries()).toMatchObject([{ peerId: 'self' }])
    expect(
      log.lines.filter((line) => JSON.stringify(line).includes('and gets no writes')),
    ).toHaveLength(1)
    databases.get('users').promoteLocal()
    expect(reported.at(-1)?.refusal).toBeNull()
    expect(users.refusedPrimary('b')?.refusal).toBe('stranger')
  })

  it('refuse to promote a replica, and a database without a server', () => {
    const { engine } = engineOf(server('standby', 1))
    const { databases } = testDatabases({ engines: [engine] })
    expect(() => {
      databases.get('users').promoteLocal()
    }).toThrow('is a replica')
    expect(() => {
      databases.get('files').promoteLocal()
    }).toThrow('does not serve files')
  })
})

describe('primaries.json', () => {
  let folder: string
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'primaries-'))
  })
  afterEach(() => rm(folder, { recursive: true }))

  it('keeps the primaries over a restart, and is ignored when damaged', async () => {
    const { engine } = engineOf(server('primary', 1))
    const { databases, saved } = testDatabases({ engines: [engine] })
    databases.handleJoined()
    await databases.stop()
    const memories = saved.at(-1) ?? new Map()
    expect(memories.size).toBe(1)
    await savePrimaryMemories(folder, memories)
    expect(await loadPrimaryMemories(folder, createRecordingLog())).toEqual(memories)
    await writeFile(join(folder, 'primaries.json'), '{"databases":{"users":{"inUse":3}}}')
    expect((await loadPrimaryMemories(folder, createRecordingLog())).size).toBe(0)
  })
})
