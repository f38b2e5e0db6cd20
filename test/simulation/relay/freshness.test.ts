/**
 * Generated sessions of the relay under lag, outages and sickness, held to the guides.
 * `SEED=12` runs one program, `SEEDS=5000` more of them, and `EXAMPLES=10` shrinks more failures.
 */
import { beforeAll, describe, expect, it } from 'vitest'
import { runsOf } from '../../support/sweeps.ts'
import { generate, generateSick } from './freshness/generate.ts'
import type { Layout, Program } from './freshness/programs.ts'
import { PROMISES, type Promised } from './freshness/promises.ts'
import { run, type Outcome } from './freshness/run.ts'
import { shrink } from './freshness/shrink.ts'

const { SEED, SEEDS = runsOf(1_500), EXAMPLES = 1 } = process.env
const seeds = SEED === undefined ? [...Array(Number(SEEDS)).keys()] : [Number(SEED)]
const programs = seeds.flatMap((seed) => [
  generate(seed),
  ...(seed % 3 ? [] : [generateSick(seed)]),
])
const TIMEOUT_MS = 600_000

const runs: Array<Omit<Outcome, 'transcript'> & { readonly program: Program }> = []

beforeAll(async () => {
  for (const program of programs) {
    const { broken, reads } = await run(program)
    runs.push({ program, broken, reads })
  }
}, TIMEOUT_MS)

describe('through lag, crashes, failovers and sick servers', { timeout: TIMEOUT_MS }, () => {
  for (const [promise, sentence] of Object.entries(PROMISES) as Array<[Promised, string]>)
    it(sentence, async () => {
      const failed = runs.filter(({ broken }) => broken.has(promise)).map(({ program }) => program)
      if (failed.length === 0) return
      const report = [
        `${failed.length} programs fail: ${failed
          .slice(0, 30)
          .map(({ seed }) => seed)
          .join()}`,
      ]
      for (const program of failed.slice(0, Number(EXAMPLES)))
        report.push(await shrink(program, promise))
      expect.fail(report.join('\n\n'))
    })
})

it.each<[Layout, number]>([
  ['at the replica', 0.58],
  ['without a copy', 0.25],
])('a node %s leaves many reads to a replica that is level', (layout, leastRatio) => {
  if (SEED !== undefined) return
  const reads = runs
    .filter(({ program }) => program.layout === layout)
    .filter(({ program }) => !program.steps.some((step) => 'outrunsCancel' in step))
    .flatMap((one) => one.reads.filter(({ wasReplicaFit }) => wasReplicaFit))
  const atReplica = reads.filter(({ role }) => role === 'replica')
  expect(atReplica.length / reads.length).toBeGreaterThan(leastRatio)
})

it('a seed gives the same run each time', async () => {
  for (const program of seeds.slice(0, 3).map(generate))
    expect(await run(program)).toEqual(await run(program))
})
