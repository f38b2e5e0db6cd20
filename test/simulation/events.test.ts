/** Each membership event is true and is reported once, by scripts/lab/event-judge.ts. */
import { describe, expect } from 'vitest'
import { createRandom, randomInteger } from '../../src/base/core/random.ts'
import { SimulatedMesh } from './mesh.ts'
import { scenario } from './scenario.ts'

/** Each of these once showed a wrong event. `SIM_SEEDS=1000` runs the first thousand instead. */
const TELLING_SEEDS = [7, 17, 38, 43, 59, 63, 206, 240, 283, 304, 397, 527, 570, 798, 991]
const count = Number(process.env['SIM_SEEDS'] ?? 0)
const SEEDS = count === 0 ? TELLING_SEEDS : Array.from({ length: count }, (_, at) => at + 1)

function joined(nodes: number, seed: number): SimulatedMesh {
  const gossipsub = { delayMs: 10, lossRatio: 0.02 }
  const mesh = new SimulatedMesh({ nodes, seed, gossipsub, crashWitnesses: 9, transcript: false })
  mesh.startJoined()
  mesh.runFor(5_000)
  return mesh
}

/** Freezes node 1 until it has failed. Returns the time that is left of its probation at node 0. */
function putOnProbation(mesh: SimulatedMesh, frozenMs = 15_000): number {
  const untilMs = (): number | null => mesh.machine(0).member('p0001')?.probationUntilMs ?? null
  mesh.pause(1, frozenMs)
  mesh.runFor(frozenMs)
  mesh.runUntil(() => untilMs() !== null, { withinMs: 30_000, what: 'the probation' })
  return (untilMs() ?? NaN) - mesh.nowMs
}

function expectTrueEvents(mesh: SimulatedMesh): void {
  mesh.runUntil(() => mesh.isConverged(), { withinMs: 600_000, everyMs: 1_000, what: 'agreement' })
  mesh.runFor(10_000)
  expect(mesh.wrongEvents()).toEqual([])
}

// Of 14 nodes, some do not observe the member.
describe.each([2, 3, 14])('a member on probation among %i', (nodes) => {
  for (const beforeEndMs of [25_000, 8_000, 1_500])
    scenario(`stays out if it freezes ${beforeEndMs} ms before the end`, [1], (seed) => {
      const mesh = joined(nodes, seed)
      mesh.runFor(putOnProbation(mesh) - beforeEndMs)
      mesh.pause(1, 20_000)
      mesh.runFor(29_000)
      expect(mesh.running().filter((of) => mesh.stateOf(of, 1) === 'alive')).toEqual([])
      expectTrueEvents(mesh)
    })

  scenario('is taken back in time after a short stall', [1], (seed) => {
    const mesh = joined(nodes, seed)
    const leftMs = putOnProbation(mesh)
    mesh.pause(1, 3_000)
    mesh.runFor(leftMs + 1_000)
    expect(mesh.isConverged()).toBe(true)
    expectTrueEvents(mesh)
  })

  scenario('waits for at most a minute after its second failure', [1], (seed) => {
    const mesh = joined(nodes, seed)
    mesh.runFor(putOnProbation(mesh) + 2_000)
    expect(putOnProbation(mesh, 45_000)).toBeLessThanOrEqual(60_000)
    expectTrueEvents(mesh)
  })
})

scenario('a node that reaches a member only through helpers takes it back', [1], (seed) => {
  const mesh = joined(4, seed)
  const leftMs = putOnProbation(mesh)
  mesh.network.cut(0, 1)
  mesh.runFor(leftMs + 2_000)
  expect(mesh.stateOf(0, 1)).toBe('alive')
})

scenario('events are true under random faults', SEEDS, (seed) => {
  const random = createRandom(seed)
  const mesh = joined([2, 3, 3, 5, 14][seed % 5] ?? 3, seed)
  const duration = (): number => 500 + random() ** 2 * 45_000
  for (let round = 0; round < 12; round++) {
    // Most faults hit the same node, so that they meet its probation.
    const victim = random() < 0.6 ? 1 : randomInteger(random, mesh.size)
    const other = (victim + 1) % mesh.size
    const forMs = duration()
    const fault = ['freeze', 'freeze', 'kill', 'leave', 'link', 'host'][randomInteger(random, 6)]
    if (fault === 'freeze') mesh.pause(victim, forMs)
    if (fault === 'kill') mesh.crash(victim)
    if (fault === 'leave') mesh.leave(victim)
    if (fault === 'link') mesh.network.cut(victim, other)
    if (fault === 'host') mesh.cutOff(victim)
    mesh.runFor(fault === 'leave' ? forMs + 5_000 : forMs)
    mesh.network.mendCuts()
    if (!mesh.isRunning(victim)) mesh.start(victim)
    mesh.runFor(duration())
  }
  expectTrueEvents(mesh)
})
