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
import { testPrimaries } from '../../../support/primaries.ts'

const server = (state: ServerReport['state'], timeline: number, startedUs = 1): ServerReport => ({
  state,
  timeline,
  system: '7',
  startedUs,
})

function engineOf(report: ServerReport): { engine: QueryEngine; told: PrimaryState[] } {
  const told: PrimaryState[] = []
  const failover = {
    report: () => report,
    isOrphaned: () => false,
    stalenessMs: () => null,
    position: () => Promise.resolve(null),
    handlePrimary: (state: PrimaryState) => told.push(state),
    followPosition: () => undefined,
  }
  return { engine: fakeEngine({ database: 'users', failover }), told }
}

function peer(name: string, report: ServerReport, inUse: CopyServer['inUse'] = null) {
  const copy = { report, isOrphaned: false, inUse }
  const users = { name: 'users', role: 'primary', engine: 'postgres', server: copy } as const
  return { peerId: name, name, databases: [users] }
}

describe('the primaries that a node knows', () => {
  it('tell the engine that its server was replaced, and log a second primary once', () => {
    const { engine, told } = engineOf(server('primary', 1))
    const log = createRecordingLog()
    const { primaries } = testPrimaries(new Map([['users', engine]]), { log })
    primaries.handleEngines()
    expect(told.at(-1)?.refusal).toContain('just started')
    primaries.handleJoined()
    expect(told.at(-1)).toMatchObject({ refusal: null, isUp: true })
    const inUse = { ...primaries.inUse('users'), timeline: 2, peerId: 'b', name: 'b' }
    for (let times = 0; times < 2; times++)
      primaries.handleRecord(peer('b', server('primary', 2, 2), inUse as CopyServer['inUse']))
    expect(told.at(-1)?.refusal).toContain('the server of b has replaced it')
    expect(primaries.refusedPrimaries()).toMatchObject([{ database: 'users', peerId: 'self' }])
    expect(
      log.lines.filter((line) => JSON.stringify(line).includes('second primary')),
    ).toHaveLength(1)
    primaries.choose('users')
    expect(told.at(-1)?.refusal).toBeNull()
    expect(primaries.refused('users', 'b')?.refusal).toBe('stranger')
  })

  it('refuse to promote a replica, and a database without a server', () => {
    const { engine } = engineOf(server('standby', 1))
    const { primaries } = testPrimaries(new Map([['users', engine]]))
    primaries.handleEngines()
    expect(() => {
      primaries.choose('users')
    }).toThrow('is a replica')
    expect(() => {
      primaries.choose('files')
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
    const { primaries, saved } = testPrimaries(new Map([['users', engine]]))
    primaries.handleEngines()
    primaries.handleJoined()
    await primaries.stop()
    const memories = saved.at(-1) ?? new Map()
    expect(memories.size).toBe(1)
    await savePrimaryMemories(folder, memories)
    expect(await loadPrimaryMemories(folder, createRecordingLog())).toEqual(memories)
    await writeFile(join(folder, 'primaries.json'), '{"databases":{"users":{"inUse":3}}}')
    expect((await loadPrimaryMemories(folder, createRecordingLog())).size).toBe(0)
  })
})
