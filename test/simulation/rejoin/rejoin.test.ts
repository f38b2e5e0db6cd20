/** A mesh heals, and takes in no other mesh. `SEED=7` runs one schedule, and `SEEDS=1000` more. */
import { expect, it } from 'vitest'
import { runsOf } from '../../support/sweeps.ts'
import { runClones } from './clones.ts'
import { runSchedule } from './schedule.ts'
import { addressOf, World, type Process } from './world.ts'

const HOUR_MS = 3_600_000
const { SEED, SEEDS = runsOf(300) } = process.env

it.each([
  ['running nodes meet within 30 s if one knows the other, and two meshes stay apart', runSchedule],
  [
    'one process keeps each identity, and a clone never displaces a process that answers',
    runClones,
  ],
])(
  '%s',
  async (_what, run) => {
    const seeds = SEED ? [Number(SEED)] : Array.from({ length: Number(SEEDS) }, (_, seed) => seed)
    const stories = []
    for (const seed of seeds) stories.push(await run(seed))
    const failed = stories.filter((story) => story !== null)
    const shortest = failed.toSorted((one, other) => one.length - other.length)[0]
    expect(failed.length, shortest).toBe(0)
  },
  600_000,
)

async function startMesh(size: number) {
  const world = new World(1)
  const nodes = Array.from({ length: size }, (_, at) => world.start(world.newFolder(), at + 1, [1]))
  await world.pass(10_000)
  const visitsIn = async (ms: number) => {
    const { visits } = nodes[0]!
    visits.length = 0
    await world.pass(ms)
    return [...visits]
  }
  return { world, nodes, visitsIn }
}

it('a whole mesh dials nobody, and a removed member is not looked for', async () => {
  const { nodes, visitsIn } = await startMesh(3)
  expect(await visitsIn(120_000)).toEqual([])
  await nodes[2]!.stop()
  expect(await visitsIn(30_000)).toContainEqual(expect.stringContaining(addressOf(3)))
  nodes[1]!.remove(nodes[2]!.folder.peerId)
  await visitsIn(1_000)
  expect(await visitsIn(120_000)).toEqual([])
})

it('a node that has missed a removal draws in nobody at that address', async () => {
  const { world, nodes } = await startMesh(3)
  const [first, second, third] = nodes as [Process, Process, Process]
  await second.stop()
  await third.stop()
  first.remove(third.folder.peerId)
  const stranger = world.start(world.newFolder(), 3, [])
  const returned = world.start(second.folder, 2, [1])
  await world.pass(60_000)
  expect(returned.visits).toContainEqual(expect.stringContaining(addressOf(3)))
  expect(first.machine.stateOf(second.folder.peerId)).toBe('alive')
  expect(stranger.machine.members().length).toBe(0)
})

it('an empty machine that replaces the seed is taken in, also after a removal', async () => {
  const { world, nodes } = await startMesh(3)
  const [seed, second] = nodes as [Process, Process, Process]
  await seed.stop()
  second.remove(seed.folder.peerId)
  const replacement = world.start(world.newFolder(), 1, [])
  await world.pass(30_000)
  expect(replacement.machine.aliveCount).toBe(2)
})

it('an address is tried ever more rarely after its first hour', async () => {
  const { nodes, visitsIn } = await startMesh(3)
  await nodes[2]!.stop()
  const counts = []
  for (let hour = 0; hour < 3; hour++) counts.push((await visitsIn(HOUR_MS)).length)
  expect(counts[0]).toBeGreaterThan(200)
  expect(counts[1]).toBeLessThan(45)
  expect(counts[2]).toBeLessThan(25)
  expect(counts[2]).toBeGreaterThan(10)
})

it('application nodes that have come and gone cost few dials, and push out no other member', async () => {
  const { world, nodes, visitsIn } = await startMesh(3)
  await nodes[2]!.stop()
  for (let count = 0; count < runsOf(1_000); count++) {
    const application = world.start(world.newFolder(true), 100 + count, [1])
    await world.pass(500)
    await application.stop()
  }
  await visitsIn(70_000)
  const visits = await visitsIn(60_000)
  expect(visits).toContainEqual(expect.stringContaining(addressOf(3)))
  expect(visits.length).toBeLessThanOrEqual(25)
}, 120_000)

it('stalls during a probation do not make it longer, and the node knows of it', async () => {
  const { world, nodes } = await startMesh(3)
  const [first, , stalling] = nodes as [Process, Process, Process]
  const { peerId } = stalling.folder
  const endOfProbation = () => first.machine.member(peerId)?.probationUntilMs ?? null
  const lengthsMs = []
  for (let stall = 0; stall < 4; stall++) {
    stalling.stalledUntilMs = world.clock.nowMs() + 20_000
    // The whole host stands still, so that the observers are sure.
    world.dark.add(stalling.address)
    await world.pass(20_000)
    world.dark.delete(stalling.address)
    expect(endOfProbation()).toBeNull()
    for (let ms = 0; ms < 10_000 && endOfProbation() === null; ms += 100) await world.pass(100)
    lengthsMs.push(endOfProbation()! - world.clock.nowMs())
    await world.pass(8_000)
  }
  expect(lengthsMs).toEqual(Array(4).fill(expect.closeTo(lengthsMs[0]!, -3)))
  expect(stalling.machine.ownProbation(world.clock.nowMs())).toMatchObject({
    untilMs: expect.closeTo(endOfProbation()!, -3),
    by: expect.arrayContaining([first.folder.peerId]),
  })
  await world.pass(lengthsMs[0]!)
  expect(first.machine.stateOf(peerId)).toBe('alive')
  expect(stalling.machine.ownProbation(world.clock.nowMs())).toBeNull()
})
