import { describe, expect, it } from 'vitest'
import {
  ASK_AFTER_WRITE_MS,
  ReadPositions,
} from '../../../../src/databases/copies/read-positions.ts'
import { LocalCopy } from '../../../../src/databases/local/local-copy.ts'
import type { DatabaseRole } from '../../../../src/engines/engine.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'

function setUp(role: DatabaseRole | null) {
  const clock = new VirtualClock()
  const mesh = { timeline: 1, primary: '7/1/0/50' as string | null, local: '7/1/0/20', asked: 0 }
  const currentPosition = (): Promise<string> => Promise.resolve(mesh.local)
  const local = role === null ? null : new LocalCopy(fakeEngine({ role, currentPosition }))
  const peerId = role === 'primary' ? 'self' : 'primary'
  const inUse = { system: '7', peerId, name: peerId, sinceMs: 0, foundedMs: 0, term: 0 }
  const reads = new ReadPositions({
    isPrimaryUp: () => true,
    self: { peerId: 'self' },
    local: () => local,
    primary: () => ({ ...inUse, timeline: mesh.timeline }),
    askCommitted: (finish) => {
      mesh.asked++
      void Promise.resolve(mesh.primary).then(finish)
    },
    clock,
  })
  return { clock, mesh, reads }
}

describe('the position that a read must see', () => {
  it('is none before the first write, and is asked for once after each', async () => {
    const { mesh, reads } = setUp('replica')
    expect(reads.known('self', 'node')).toBe('')
    reads.handleWritten()
    expect(reads.known('self', 'node')).toBeNull()
    expect(await reads.required('self', 'node')).toBe('7/1/0/50')
    mesh.primary = '7/1/0/60'
    expect([reads.known('self', 'node'), mesh.asked]).toEqual(['7/1/0/50', 1])
  })

  it('does not come from a question that began before the write ended', async () => {
    const { mesh, reads } = setUp(null)
    reads.handleWritten()
    const before = reads.required('peer', 'node')
    mesh.primary = '7/1/0/60'
    reads.handleWritten()
    expect(await before).toBe('7/1/0/50')
    expect(await reads.required('peer', 'node')).toBe('7/1/0/60')
  })

  it.each(['primary', 'replica'] as const)('covers the local %s when it moves', async (role) => {
    const { mesh, reads } = setUp(role)
    expect(await reads.required('peer', 'node')).toBe('7/1/0/20')
    mesh.local = '7/1/0/30'
    expect(await reads.required('peer', 'node')).toBe('7/1/0/30')
    expect(await reads.required('peer', 'eventual')).toBe('')
  })

  it("is the primary's for a strong read, which leaves other reads as they are", async () => {
    const { reads } = setUp('replica')
    expect(await reads.required('self', 'strong')).toBe('7/1/0/50')
    expect([reads.known('self', 'strong'), reads.known('self', 'node')]).toEqual([null, ''])
  })

  it('outlasts the primary only if the last write is covered', async () => {
    const { clock, mesh, reads } = setUp('replica')
    reads.handleWritten()
    clock.advance(ASK_AFTER_WRITE_MS)
    await settle()
    mesh.primary = null
    expect(await reads.required('self', 'node')).toBe('7/1/0/50')
    reads.handleWritten()
    expect(await reads.required('self', 'node')).toBeNull()
  })

  it('outlasts a primary that fails a few milliseconds after some writes', async () => {
    const { clock, mesh, reads } = setUp('replica')
    for (const position of ['7/1/0/50', '7/1/0/60', '7/1/0/70']) {
      mesh.primary = position
      reads.handleWritten()
      await clock.pass(5)
    }
    mesh.primary = null
    expect(await reads.required('self', 'node')).toBe('7/1/0/70')
  })

  it('costs some twenty questions a second while clients only write', async () => {
    const { clock, mesh, reads } = setUp('replica')
    for (let ms = 0; ms < 3_000; ms++) {
      reads.handleWritten()
      await clock.pass(1)
    }
    expect(mesh.asked).toBeGreaterThanOrEqual(30)
    expect(mesh.asked).toBeLessThanOrEqual(60)
  })

  it('covers a local copy that still reports the old timeline after a failover', async () => {
    const { mesh, reads } = setUp('replica')
    Object.assign(mesh, { timeline: 2, primary: '7/2/0/90', local: '7/1/0/80' })
    expect(await reads.required('peer', 'node')).toBe('7/2/0/90')
  })

  it('comes from the new primary after a failover, even if that is lower', async () => {
    const { mesh, reads } = setUp('replica')
    reads.handleWritten()
    await reads.required('self', 'node')
    Object.assign(mesh, { timeline: 2, primary: '7/2/0/40', local: '7/1/0/50' })
    expect(await reads.required('peer', 'node')).toBe('7/2/0/40')
  })
})

describe('a position that cannot be found', () => {
  it('is not needed by an eventual read', async () => {
    const { mesh, reads } = setUp('replica')
    mesh.primary = null
    reads.handleWritten()
    expect([reads.known('other', 'eventual'), await reads.required('other', 'eventual')]).toEqual([
      '',
      '',
    ])
  })

  it("leaves the read to the primary, whether it is the write's or the local copy's", async () => {
    const { mesh, reads } = setUp('replica')
    mesh.local = null as never
    expect([await reads.required('other', 'node'), await reads.required('self', 'node')]).toEqual([
      null,
      '',
    ])
    Object.assign(mesh, { local: '7/1/0/20', primary: null })
    reads.handleWritten()
    expect([await reads.required('other', 'node'), reads.known('self', 'node')]).toEqual([
      null,
      null,
    ])
    mesh.primary = '7/1/0/50'
    expect(await reads.written()).toBe('7/1/0/50')
  })

  it('is that of a commit at a node without the primary', async () => {
    for (const role of ['replica', null] as const)
      expect(await setUp(role).reads.committedHere()).toBeNull()
  })
})

it('keeps an earlier position until another timeline or database replaces it', async () => {
  const { mesh, reads } = setUp('replica')
  reads.handleWritten()
  expect([await reads.written('7/1/0/30'), mesh.asked]).toEqual(['7/1/0/30', 0])
  for (const earlier of ['7/0/0/30', '8/1/0/30'])
    expect(await reads.written(earlier)).toBe('7/1/0/50')
})

it('asks promptly again in each second, and not for a covered write or after its stop', async () => {
  const { clock, mesh, reads } = setUp('replica')
  for (let count = 0; count < 12; count++) {
    reads.handleWritten()
    await clock.pass(count < 11 ? 50 : 1_000)
  }
  const { asked } = mesh
  reads.handleWritten()
  await clock.pass(2)
  reads.handleWritten()
  await reads.written()
  await clock.pass(200)
  reads.handleWritten()
  reads.stop()
  await clock.pass(200)
  expect(mesh.asked - asked).toBe(2)
})
