import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { silentLog } from '../../../../src/base/log.ts'
import { Keeper } from '../../../../src/databases/replication/backups/keeper.ts'
import { KeptStore } from '../../../../src/databases/replication/backups/kept-store.ts'
import {
  mayLackSinceMs,
  stateAt,
  withoutStates,
} from '../../../../src/databases/replication/core/coverage.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { hashOf } from '../../../../src/databases/replication/hashes.ts'
import type { TakenState } from '../../../../src/databases/replication/types.ts'
import { turn, until, VirtualClock } from '../../../support/clock.ts'

let folder: string
let clock: VirtualClock
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-keeper-'))
  clock = new VirtualClock()
})
afterEach(() => rm(folder, { recursive: true }))

function taken(sequence: number): TakenState {
  const bytes = Buffer.from([sequence])
  const state: State = {
    stamp: { identity: '1', epoch: 1, sequence, run: 'ab', mark: { checkpoints: 1, logBytes: 0 } },
    description: { kind: 'duckdb', root: 'a.duckdb', tables: {}, strict: false, duckdb: '2.0.0' },
    files: new Map([['a.duckdb', { size: 1, hashes: [hashOf(bytes)] }]]),
    digest: hashOf(bytes),
  }
  const wallMs = clock.wallMs()
  return { state, wallMs, currentMs: wallMs, read: () => Promise.resolve(bytes) }
}

/** Runs a keeper. Each character is a second: the number of the state, or `-` while cut off. */
async function run(seconds: string, forMs = 3_600_000): Promise<void> {
  const startMs = clock.nowMs()
  const take = (): Promise<TakenState | null> => {
    const now = seconds[Math.floor((clock.nowMs() - startMs) / 1_000)]
    return Promise.resolve(now === '-' ? null : taken(Number(now)))
  }
  const keep = { forMs, bytesMax: null }
  const keeper = new Keeper({ database: 'a', folder, keep, take, clock, log: silentLog })
  for (let tenth = 0; tenth < (seconds.length - 1) * 10; tenth++) {
    await until('the end of a round', () => clock.pending > 0, Infinity)
    clock.advance(100)
    await turn()
  }
  await keeper.close()
}

const list = () => new KeptStore(folder).list()
const at = async (wallMs: number) => stateAt(await list(), wallMs)

it('covers an idle database, and the moment between two states', async () => {
  await run('111111111122')
  expect(await at(9_500)).toEqual({ sequence: 1, wallMs: 0, currentMs: 9_000, coveredMs: 10_000 })
  expect(await at(10_000)).toMatchObject({ sequence: 2 })
  expect(await at(-1)).toEqual({ nearestMs: [0] })
  expect(await at(11_001)).toEqual({ nearestMs: [11_000] })
})

it('leaves a gap while it is cut off, unless nothing was written', async () => {
  await run('11------2------2')
  expect(await at(4_000)).toEqual({ nearestMs: [1_000, 8_000] })
  expect(await at(1_000)).toMatchObject({ sequence: 1 })
  expect(await at(12_000)).toMatchObject({ sequence: 2 })
})

it('leaves a gap for a short restart, unless nothing was written', async () => {
  for (const seconds of ['11', '22', '22']) {
    await run(seconds)
    clock.advance(1_000)
  }
  expect(await at(1_500)).toEqual({ nearestMs: [1_000, 2_000] })
  expect(await at(3_500)).toMatchObject({ sequence: 2 })
})

it('offers the states of an earlier release as inexact, until keep has passed again', async () => {
  for (const sequence of [1, 2]) {
    const { state, wallMs, read } = taken(sequence)
    await new KeptStore(folder).add(state, wallMs, read)
    clock.advance(60_000)
  }
  await run('33', 3_000)
  expect(await at(30_000)).toEqual({ sequence: 1, wallMs: 0 })
  expect(mayLackSinceMs({ sequence: 1, wallMs: 0 }, 30_000)).toBe(0)
  await run('33333', 3_000)
  expect(await list()).toMatchObject([{ sequence: 3 }])
})

it('neither opens nor hides a gap when it thins states out', () => {
  const states = [10, 15, 40, 50].map((coveredMs, sequence) => {
    const wallMs = [0, 10, 30, 40][sequence] ?? 0
    return { sequence, wallMs, currentMs: wallMs, coveredMs }
  })
  const left = withoutStates(states, new Set(states.slice(1, 3)))
  expect(stateAt(left, 12)).toMatchObject({ sequence: 0, currentMs: 0 })
  expect(stateAt(left, 20)).toEqual({ nearestMs: [15, 40] })
})
