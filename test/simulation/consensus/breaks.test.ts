/**
 * Proves that the simulation notices broken rules. Each test removes one safeguard, and expects
 * that one of a few seeds fails.
 */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { Consensus } from '../../../src/coordination/raft/core/consensus.ts'
import { ClaimTimes } from '../../../src/coordination/core/claim-times.ts'
import { CoordinationState } from '../../../src/coordination/core/state.ts'
import { SimulatedDisk } from './disk.ts'
import type { FaultName } from './faults.ts'
import { runScenario } from './scenario.ts'

const SEEDS_MAX = 60

/** Returns the error of the first failing seed. */
async function findViolation(kinds: readonly FaultName[] | null = null): Promise<string> {
  for (let seed = 1; seed <= SEEDS_MAX; seed++)
    try {
      await runScenario(seed, kinds)
    } catch (error) {
      return (error as Error).message
    }
  return `nothing in ${SEEDS_MAX} seeds`
}

afterEach(() => vi.restoreAllMocks())

describe('the simulation finds', () => {
  it('votes that are not on disk after a crash', async () => {
    const read = SimulatedDisk.prototype.read
    vi.spyOn(SimulatedDisk.prototype, 'read').mockImplementation(function (this: SimulatedDisk) {
      const saved = read.call(this)
      const { term } = saved.entries.at(-1) ?? saved.snapshot
      return { ...saved, ballot: { term, votedFor: null } }
    })
    expect(
      await findViolation([
        'the leader is killed',
        'a voter restarts after its vote, and its candidate falls silent',
      ]),
    ).toMatch(/two leaders/)
  })

  it('promises that are sent before they are on disk', async () => {
    const openFor = SimulatedDisk.prototype.openFor
    vi.spyOn(SimulatedDisk.prototype, 'openFor').mockImplementation(function (
      this: SimulatedDisk,
      run,
    ) {
      const disk = openFor.call(this, run)
      return {
        save: (saves, done) => {
          let isDone = false
          const finish = (): void => {
            if (!isDone) done(null)
            isDone = true
          }
          run.setTimer(0, finish)
          disk.save(saves, () => undefined)
        },
      }
    })
    expect(await findViolation()).toMatch(/two leaders|not linearizable|entry/)
  })

  it('reads that no quorum has confirmed', async () => {
    vi.spyOn(Consensus.prototype, 'read').mockImplementation((_nowMs, number) => [
      { kind: 'read-ready', number, index: 0 },
    ])
    expect(await findViolation(['all voters lose their power', 'packets are late'])).toMatch(
      /not linearizable/,
    )
  })

  it('claims that a new leader ends too early', async () => {
    const add = ClaimTimes.prototype.add
    vi.spyOn(ClaimTimes.prototype, 'add').mockImplementation(function (
      this: ClaimTimes,
      nowMs,
      claim,
    ) {
      add.call(this, nowMs, { id: claim.id, ttlMs: claim.ttlMs / 4 } as typeof claim)
    })
    expect(await findViolation()).toMatch(/both hold|not linearizable/)
  })

  it('a repeated change that takes effect twice', async () => {
    const apply = CoordinationState.prototype.apply
    vi.spyOn(CoordinationState.prototype, 'apply').mockImplementation(function (
      this: CoordinationState,
      index,
      command,
    ) {
      // Gives each command another id, so that no repetition is recognized.
      return apply.call(this, index, { ...command, id: index.toString(16).padStart(32, '0') })
    })
    expect(await findViolation(['packets are lost'])).toMatch(/not linearizable/)
  })
})
