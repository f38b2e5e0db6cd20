import { expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { ShapeRecords } from '../../../../src/engines/postgres/shape-records.ts'
import { shapeOf } from '../../../../src/sql/postgres-shape.ts'

const SQL = 'SELECT * FROM orders WHERE tenant = $1'

/** Runs the read 4,000 times. `next` gives its values, and whether it is long. */
function play(next: (random: () => number, run: number) => readonly [number, boolean]) {
  const records = new ShapeRecords({ nowMs: () => 0 })
  const random = createRandom(1)
  const counts = { long: 0, twice: 0, quick: 0, moved: 0 }
  for (let run = 0; run < 4_000; run++) {
    const [values, isLong] = next(random, run)
    counts[isLong ? 'long' : 'quick']++
    if (records.wasLong(SQL) && records.isLong(SQL, values))
      records.handleRunAtPrimary(SQL, values, isLong ? 2_000 : 1, 0)
    else if (!isLong) counts.moved++
    else {
      counts.twice++
      records.handleLong(SQL, values)
    }
  }
  return { twiceRatio: counts.twice / counts.long, movedRatio: counts.moved / counts.quick }
}

it.each([1, 5])('with %i large tenants of 30, the others read at replicas', (large) => {
  const { twiceRatio, movedRatio } = play((random) => {
    const tenant = Math.floor(30 * random())
    return [tenant, tenant < large]
  })
  expect(twiceRatio).toBeLessThan(0.06)
  expect(movedRatio).toBeGreaterThan(0.9)
})

it.each([
  ['all values are new and long', (_: unknown, run: number) => [run, true] as const],
  ['every second new value is long', (_: unknown, run: number) => [run, run % 2 === 0] as const],
  ['a setting decides', (random: () => number) => [1, random() < 0.2] as const],
])('if %s, few reads run twice, but some try a replica again', (_, next) => {
  const { twiceRatio } = play(next)
  expect(twiceRatio).toBeLessThan(0.08)
  expect(twiceRatio).toBeGreaterThan(0.005)
})

it('a refusal holds for longer each time, up to a minute, and is forgotten', () => {
  const time = { ms: 0 }
  const records = new ShapeRecords({ nowMs: () => time.ms })
  const refuse = (): number => {
    records.handleRefused(SQL)
    const fromMs = time.ms
    while (records.isRefused(shapeOf(SQL))) time.ms += 1_000
    return (time.ms - fromMs) / 1_000
  }
  expect(Array.from({ length: 7 }, refuse)).toEqual([2, 4, 8, 16, 32, 60, 60])
  time.ms += 600_000
  expect(refuse()).toBe(2)
})

it('a tie counts as unused after two blocks, and much later once it has been used', () => {
  const records = new ShapeRecords({ nowMs: () => 0 })
  const blocksUntilUnused = (): number => {
    let blocks = 0
    for (; !records.isTieUnused(SQL); blocks++) records.handleTie(SQL, false)
    return blocks
  }
  expect(blocksUntilUnused()).toBe(2)
  records.handleTie(SQL, true)
  expect(blocksUntilUnused()).toBe(64)
})
