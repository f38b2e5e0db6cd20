import { beforeEach, describe, expect, it } from 'vitest'
import { CopiesDriver } from '../../../../src/databases/copies/copies.ts'
import type { TableDigest } from '../../../../src/engines/file-tables.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { silentLog } from '../../../support/log.ts'

const intervalMs = 30_000
const orders = (digest: string): TableDigest[] => [{ name: 'orders', digest }]

let clock: VirtualClock
let engines: Map<string, QueryEngine>
let answer: () => Promise<readonly TableDigest[] | null>
let copies: CopiesDriver

beforeEach(() => {
  clock = new VirtualClock()
  answer = () => Promise.resolve(orders('AAAAAAAAAA'))
  engines = new Map([
    ['shop', fakeEngine({ database: 'shop', tableDigests: () => answer() })],
    ['postgres', fakeEngine({ database: 'postgres' })],
  ])
  copies = new CopiesDriver({ selfPeerId: 'near', engines, intervalMs, clock, log: silentLog })
  copies.start()
})

describe('the copies of the mesh', () => {
  it('are compared by what engines and load reports tell', async () => {
    for (let report = 0; report < 6; report++) {
      copies.handleReports('far', [{ database: 'shop', tables: orders('BBBBBB'), isWhole: true }])
      await clock.pass(intervalMs)
    }
    expect(copies.reports).toEqual([{ database: 'shop', tables: orders('AAAAAA'), isWhole: true }])
    expect(copies.differences).toMatchObject([{ database: 'shop', table: 'orders' }])
    copies.handleServing('far', [])
    await clock.pass(intervalMs)
    expect(copies.differences).toEqual([])
    copies.stop()
    expect(clock.pending).toBe(0)
  })

  it('are left out of load reports while their engine is idle, hangs or fails', async () => {
    await clock.pass(intervalMs)
    expect(copies.reports).toHaveLength(1)
    for (const next of [() => Promise.resolve(null), () => Promise.reject(new Error('it ended'))]) {
      answer = next
      await clock.pass(intervalMs)
      expect(copies.reports).toEqual([])
      answer = () => Promise.resolve(orders('A'))
      await clock.pass(intervalMs)
      expect(copies.reports).toHaveLength(1)
    }
    let asked = 0
    answer = () => {
      asked++
      return new Promise(() => undefined)
    }
    await clock.pass(5 * intervalMs)
    expect([copies.reports, asked]).toEqual([[], 1])
  })

  it('are left out when the database is removed', async () => {
    await clock.pass(intervalMs)
    engines.delete('shop')
    await clock.pass(intervalMs)
    expect(copies.reports).toEqual([])
  })
})
