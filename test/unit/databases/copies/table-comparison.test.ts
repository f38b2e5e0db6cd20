import { beforeEach, describe, expect, it } from 'vitest'
import type { Databases } from '../../../../src/databases/databases.ts'
import type { TableDigest } from '../../../../src/engines/file-tables.ts'
import type { QueryEngine } from '../../../../src/engines/engine.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'
import { testDatabases } from '../../../support/databases.ts'

const intervalMs = 30_000
const orders = (digest: string): TableDigest[] => [{ name: 'orders', digest }]

let clock: VirtualClock
let engine: QueryEngine
let answer: () => Promise<readonly TableDigest[] | null>
let databases: Databases

beforeEach(() => {
  clock = new VirtualClock()
  answer = () => Promise.resolve(orders('AAAAAAAAAA'))
  engine = fakeEngine({ database: 'shop', tableDigests: () => answer() })
  const engines = [engine, fakeEngine({ database: 'postgres' })]
  databases = testDatabases({ engines, reportIntervalMs: intervalMs, clock }).databases
  databases.start()
})

describe('the copies of the mesh', () => {
  it('are compared by what engines and load reports say', async () => {
    for (let report = 0; report < 6; report++) {
      databases.handleTableReports('far', [
        { database: 'shop', tables: orders('BBBBBB'), isWhole: true },
      ])
      await clock.pass(intervalMs)
    }
    expect(databases.tableReports()).toEqual([
      { database: 'shop', tables: orders('AAAAAA'), isWhole: true },
    ])
    expect(databases.get('shop').differences).toMatchObject([{ database: 'shop', table: 'orders' }])
    databases.handleGone('far')
    await clock.pass(intervalMs)
    expect(databases.get('shop').differences).toEqual([])
    await databases.stop()
    expect(clock.pending).toBe(0)
  })

  it('are left out of load reports while their engine is idle, hangs or fails', async () => {
    await clock.pass(intervalMs)
    expect(databases.tableReports()).toHaveLength(1)
    for (const next of [() => Promise.resolve(null), () => Promise.reject(new Error('it ended'))]) {
      answer = next
      await clock.pass(intervalMs)
      expect(databases.tableReports()).toEqual([])
      answer = () => Promise.resolve(orders('A'))
      await clock.pass(intervalMs)
      expect(databases.tableReports()).toHaveLength(1)
    }
    let asked = 0
    answer = () => {
      asked++
      return new Promise(() => undefined)
    }
    await clock.pass(5 * intervalMs)
    expect([databases.tableReports(), asked]).toEqual([[], 1])
  })

  it('are left out when the database is removed', async () => {
    await clock.pass(intervalMs)
    databases.handleRemoved(engine)
    await clock.pass(intervalMs)
    expect(databases.tableReports()).toEqual([])
  })
})
