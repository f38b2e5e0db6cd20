/** The checks by which a primary finds out that it cannot write. */
import { LoneDisk } from './lone-disk.ts'
import { expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { FaultWatch } from '../../../src/databases/replication/takeover/fault-watch.ts'
import { done, DriverClock, fake, like } from '../../support/drivers.ts'

const unexplained = new MeshError('ERR_PROTOCOL', 'the engine is confused')
const failedWrite = (file: string, kind = 'IO') =>
  new MeshError('ERR_SQL', `Could not write "${file}".`, { details: { kind } })

function setUp(ofEngine: object | null = {}) {
  const [disk, clock, closing] = [new LoneDisk(), new DriverClock(), new AbortController()]
  const checks: string[] = []
  const check = (name: string) => () => Promise.resolve(checks.push(name))
  const source = {
    path: disk.put('shop.duckdb'),
    state: null,
    fault: null as Error | null,
    failure: null as Error | null,
    check: check('file'),
    checkHeaders: check('headers'),
  }
  const engine = ofEngine && fake({ refusal: () => null, open: done, ...ofEngine })
  const faults: unknown[] = []
  const watch: FaultWatch = new FaultWatch({
    database: 'shop',
    source: fake(source),
    engine: () => engine,
    hasSuccessor: () => true,
    onChange: () => faults.push(watch.fault?.message ?? null),
    signal: closing.signal,
    clock,
  })
  return { disk, clock, closing, checks, source, faults, watch }
}

it.each([
  ['a bug', new Error('a bug'), []],
  ['a wrong statement', failedWrite('shop.duckdb', 'Conversion'), []],
  ['a failed spill', failedWrite('/spill/shop.duckdb'), [null]],
  ['an unexplained error', unexplained, [null]],
])('finds no fault after %s, and leaves no file or timer', async (_, error, found) => {
  const { disk, clock, faults, watch } = setUp(null)
  watch.refresh()
  watch.handleError(error)
  await clock.pass(1_000)
  expect([faults, disk.list(disk.path), clock.pending]).toEqual([found, ['shop.duckdb'], 0])
})

it('checks twice a second at most, and again after a later error', async () => {
  const { clock, checks, watch } = setUp()
  for (let errors = 0; errors < 5; errors++) watch.handleError(unexplained)
  await clock.pass(2_000)
  watch.handleError(unexplained)
  await clock.pass(0)
  expect(checks).toEqual(['headers', 'headers', 'headers'])
})

it.each([
  ['shop.duckdb', 'FATAL'],
  ['shop.duckdb.wal', 'IO'],
])('steps aside for 4 s after the first failed write of %s', async (name, kind) => {
  const { disk, clock, watch } = setUp()
  const file = `${disk.path}/${name}`
  watch.handleError(failedWrite(file, kind))
  await clock.pass(3_999)
  expect(watch.fault?.message.split('cannot be written: ')[1]).toBe(`Could not write "${file}"`)
  watch.handleError(failedWrite(file, kind))
  await clock.pass(1)
  expect(watch.fault).toBeNull()
})

it('reports a full disk until it has room again', async () => {
  const { disk, clock, faults, watch } = setUp()
  disk.failure = { code: 'ENOSPC', ratio: 1 }
  watch.handleError(unexplained)
  await clock.pass(0)
  disk.failure = null
  await clock.pass(2_000)
  expect(faults).toEqual([like(/cannot be written: ENOSPC/), null])
})

it.each([
  [() => unexplained, /does not open it/],
  [failedWrite, /cannot be written/],
])('reports an engine that does not start: %#', async (errorFor, fault) => {
  const { clock, faults, source, watch } = setUp({
    refusal: (): Error => error,
    open: (): Promise<never> => Promise.reject(error),
  })
  const error = errorFor(source.path)
  watch.refresh()
  await clock.pass(0)
  expect(faults).toEqual([like(fault)])
})

it.each(['fault', 'failure'] as const)(
  'checks the whole file after a %s of the source, until the stop',
  async (field) => {
    const { clock, closing, checks, source, watch } = setUp()
    source[field] = unexplained
    watch.refresh()
    await clock.pass(500)
    closing.abort()
    await clock.pass(1_000)
    expect([checks, watch.fault]).toEqual([['file', 'file'], unexplained])
  },
)
