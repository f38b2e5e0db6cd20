/**
 * Runs one seed: clients use leases and values while faults occur, then all faults end. The history
 * must be linearizable, and in the end the group must answer again.
 */
import { DEFAULT_PACE, FAST_PACE } from '../../../src/coordination/raft/core/pace.ts'
import { compareStates } from './agreed-rules.ts'
import { FAULT_MS_MAX, type FaultName, mendAll, scheduleFaults } from './faults.ts'
import { SimulatedGroup } from './group.ts'
import { World } from './world.ts'

const FAULTS_UNTIL_MS = 7_000
/** Time after the last fault for elections, expiries and requests under way. */
const CALM_MS = 4_000

export interface ScenarioReport {
  readonly faults: readonly string[]
  readonly operations: number
  readonly terms: number
  readonly uses: { readonly accepted: number; readonly refused: number }
}

/**
 * @param kinds kinds of faults; by default the seed chooses some
 * @throws Error that names the broken rule
 */
export async function runScenario(
  seed: number,
  kinds: readonly FaultName[] | null = null,
): Promise<ScenarioReport> {
  const world = new World(seed)
  const group = new SimulatedGroup(world, {
    voters: world.chance(0.7) ? 3 : 5,
    clients: 3,
    pace: world.chance(0.7) ? DEFAULT_PACE : FAST_PACE,
    drift: world.chance(0.5) ? 0 : 0.01,
  })
  const faults = scheduleFaults(group, FAULTS_UNTIL_MS, kinds)
  await world.runUntil(FAULTS_UNTIL_MS + FAULT_MS_MAX)
  mendAll(group)
  await world.runUntil(world.nowMs + CALM_MS)
  for (const client of group.clients) client.finish()
  await expectAnswer(group)
  compareStates(group.voters)
  group.history.check()
  return {
    faults,
    operations: group.history.size,
    terms: group.rules.terms,
    uses: group.holders.uses,
  }
}

async function expectAnswer({ clients, world }: SimulatedGroup): Promise<void> {
  let answers = 0
  for (const client of clients) {
    const read = client.readValues().then(() => void answers++)
    read.catch((error: unknown) => world.fail(error))
    world.notePromises()
  }
  await world.runUntil(world.nowMs + 2_000)
  if (answers < clients.length)
    throw new Error(`${clients.length - answers} clients got no answer from the mended group`)
}
