/**
 * No read waits for one copy, or fails there, while another copy could answer it. The node's own
 * query plane meets the troubles of scripts/bench/routing/troubles.ts in virtual time.
 */
import { describe, expect, it } from 'vitest'
import { runTrouble, type TroubleFigures } from '../../scripts/bench/routing/troubles.ts'

const SEED = 7
const LONGEST_MS = 3_000

const p95MsMax = ({ calm }: TroubleFigures): number => 3 * calm.p95Ms + 50

function expectTargets(figures: TroubleFigures): void {
  expect.soft(figures.all.errors, 'failed reads').toBe(0)
  expect.soft(figures.all.longestMs, 'the longest read').toBeLessThanOrEqual(LONGEST_MS)
  expect.soft(figures.during.p95Ms, '95 % after 2 s').toBeLessThanOrEqual(p95MsMax(figures))
}

describe.each([
  { shape: 'mesh', where: "the copy's node", usualShareMin: 0.95 },
  { shape: 'gateway', where: 'a node without a copy', usualShareMin: 0.1 },
] as const)(`clients at $where, with seed ${SEED}`, ({ shape, usualShareMin }) => {
  /** The first copy had reads to lose, and has them again half a minute after its trouble. */
  function expectUsedBeforeAndAfter({ calm, after }: TroubleFigures): void {
    expect.soft(calm.shares[0], 'its share before').toBeGreaterThanOrEqual(usualShareMin)
    expect.soft(after.shares[0], 'its share afterwards').toBeGreaterThanOrEqual(usualShareMin)
  }

  function expectNoCopyLosesReads(figures: TroubleFigures): void {
    const { calm, ordinary } = figures
    expect.soft(ordinary.errors, 'failed reads').toBe(0)
    expect.soft(ordinary.p95Ms, '95 % after 2 s').toBeLessThanOrEqual(p95MsMax(figures))
    expect.soft(ordinary.shares[0], 'share of node1').toBeGreaterThanOrEqual(usualShareMin)
    for (const [at, share] of ordinary.shares.entries())
      expect
        .soft(share, `share of node${at + 1}`)
        .toBeGreaterThanOrEqual((calm.shares[at] ?? 0) / 3)
  }

  it('keep their copies on a calm day, and no read runs twice', async () => {
    const figures = await runTrouble('calm', shape, SEED)
    expectNoCopyLosesReads(figures)
    expect(figures.runsPerOddRead).toBe(1)
    if (shape === 'mesh') expect(figures.all.shares[0]).toBe(1)
  })

  it.each([
    ['frozen', 'freezes for 12 s'],
    ['lock', 'holds the reads of one table for 12 s'],
    ['damaged', 'fails each read with XX001'],
  ] as const)('do not notice "%s": a copy %s', async (trouble, _about) => {
    const figures = await runTrouble(trouble, shape, SEED)
    expectTargets(figures)
    expectUsedBeforeAndAfter(figures)
  })

  it('leave a copy whose reads of 5 ms turn eight times slower', async () => {
    const figures = await runTrouble('slow', shape, SEED)
    expectTargets(figures)
    expect.soft(figures.during.shares[0], 'its share after 2 s').toBeLessThanOrEqual(0.1)
    expectUsedBeforeAndAfter(figures)
  })

  it('rarely run a read twice whose parameters make it slow at every copy', async () => {
    const figures = await runTrouble('slow parameters', shape, SEED)
    expect.soft(figures.all.errors, 'failed reads').toBe(0)
    expect.soft(figures.runsPerOddRead, 'runs of a slow read').toBeLessThanOrEqual(1.5)
    expectNoCopyLosesReads(figures)
  })

  it('keep their copies when one statement runs out of memory at every copy', async () => {
    const figures = await runTrouble('out of memory', shape, SEED)
    expect.soft(figures.odd.errors, 'failures of that statement').toBe(figures.odd.reads)
    expectNoCopyLosesReads(figures)
  })

  it('are spread in a spike of 1.6 times what one copy can answer', async () => {
    expectTargets(await runTrouble('spike', shape, SEED))
  })

  it('get 0.9 of the rate of an even spread in a flood of all copies', async () => {
    const { rateRatio } = await runTrouble('flood', shape, SEED)
    expect(rateRatio).toBeGreaterThanOrEqual(0.9)
  })
})
