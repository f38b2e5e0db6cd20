/** Chooses the faults of a run by its seed. */
import type { SimulatedGroup } from './group.ts'
import type { Run } from './host.ts'
import type { World } from './world.ts'

type Fault = (group: SimulatedGroup, world: World) => void

/** Maximum duration of faults that end by themselves. */
export const FAULT_MS_MAX = 2_000

const FAULTS = {
  'a voter is killed': (group, world) => {
    kill(group, pickVoter(group, world), world.between(10, FAULT_MS_MAX))
  },
  'the leader is killed': (group, world) => {
    if (group.leader !== null)
      kill(group, group.voters.indexOf(group.leader), world.between(10, FAULT_MS_MAX))
  },
  'a voter restarts after its vote, and its candidate falls silent': (group, { network }) => {
    for (const [at, { id, deps }] of group.voters.entries())
      deps.disk.onVote = (candidate) => {
        if (candidate === id) return
        kill(group, at, 1)
        const from = group.voters.findIndex((voter) => voter.id === candidate)
        for (const to of group.voters.keys()) network.cut(from, to)
      }
  },
  'the next leader restarts as soon as it leads': (group, world) => {
    group.onElected = (at) => world.after(0, () => kill(group, at, 1))
  },
  'all voters lose their power': (group, world) => {
    for (const at of group.voters.keys()) kill(group, at, world.between(10, 1_000))
  },
  'a voter stands still': (group, world) => {
    pause(world, world.pick(group.voters).run)
  },
  'a client stands still': (group, world) => {
    pause(world, world.pick(group.clients).run)
  },
  'a client is killed': (group, world) => {
    const client = world.pick(group.clients)
    const { number } = client.run.host
    client.run.end()
    group.holders.forget(number)
    group.startClient(number)
  },
  'the leader is cut off': ({ leader, voters }, world) => {
    const at = leader === null ? 0 : voters.indexOf(leader)
    world.network.partition([everyone(voters.length + 64).filter((host) => host !== at), [at]])
  },
  'the network falls apart': ({ voters, clients }, world) => {
    const hosts = everyone(voters.length + clients.length)
    const side = hosts.filter(() => world.chance(0.5))
    world.network.partition([side, hosts.filter((host) => !side.includes(host))])
  },
  'one direction is cut': ({ voters }, world) => {
    const [from, to] = [world.pick([...voters.keys()]), world.pick([...voters.keys()])]
    world.network.cut(from, to)
  },
  'nobody hears a voter': ({ voters }, world) => {
    const from = world.pick([...voters.keys()])
    for (const to of voters.keys()) world.network.cut(from, to)
  },
  'packets are lost': (_group, world) => {
    world.network.conditions.lossRatio = world.between(0, 0.4)
    world.network.conditions.duplicateRatio = world.between(0, 0.3)
  },
  'packets are late': (_group, world) => {
    world.network.conditions.reorderRatio = 0.3
    world.network.conditions.reorderDelayMs = world.between(10, 800)
  },
  'a disk is slow': ({ voters }, world) => {
    const { disk } = world.pick(voters).deps
    disk.latencyMs = { min: 50, max: world.between(100, 800) }
  },
  'a disk fails': (group, world) => {
    const voter = world.pick(group.voters)
    voter.deps.disk.isFailing = true
    world.after(world.between(10, FAULT_MS_MAX), () => {
      voter.deps.disk.isFailing = false
      if (voter.voter === null) restart(group, group.voters.indexOf(voter))
    })
  },
  'a wall clock jumps': ({ voters, clients }, world) => {
    const hosts = [...voters.map(({ deps }) => deps.host), ...clients.map(({ run }) => run.host)]
    world.pick(hosts).jumpWallClock(world.between(-1e7, 1e7))
  },
  'a disk is lost': (group, world) => {
    group.loseDisk(pickVoter(group, world))
  },
} satisfies Readonly<Record<string, Fault>>

export type FaultName = keyof typeof FAULTS

/**
 * Causes faults from time to time, until `untilMs`.
 *
 * @param chosen kinds of faults; null for a few random ones
 */
export function scheduleFaults(
  group: SimulatedGroup,
  untilMs: number,
  chosen: readonly FaultName[] | null,
): readonly FaultName[] {
  const { world } = group
  const kinds = chosen ?? (Object.keys(FAULTS) as FaultName[]).filter(() => world.chance(0.35))
  const next = (): void => {
    if (world.nowMs > untilMs || kinds.length === 0) return
    const fault: Fault = FAULTS[world.pick(kinds)]
    fault(group, world)
    if (world.chance(0.4)) mendNetwork(world)
    world.after(world.between(50, 2_000), next)
  }
  world.after(world.between(500, 2_000), next)
  return kinds
}

/** Ends all faults that do not end by themselves. */
export function mendAll(group: SimulatedGroup): void {
  const { world } = group
  mendNetwork(world)
  group.onElected = null
  Object.assign(world.network.conditions, { lossRatio: 0, duplicateRatio: 0, reorderRatio: 0 })
  for (const { deps } of group.voters) {
    deps.disk.latencyMs = { min: 0.1, max: 2 }
    deps.disk.onVote = null
  }
}

function mendNetwork({ network }: World): void {
  network.healPartition()
  network.mendCuts()
}

function pickVoter(group: SimulatedGroup, world: World): number {
  return world.pick([...group.voters.keys()])
}

function kill(group: SimulatedGroup, at: number, downMs: number): void {
  const voter = group.voters[at]
  if (voter === undefined || voter.run.isEnded) return
  group.kill(at)
  group.world.after(downMs, () => restart(group, at))
}

function restart(group: SimulatedGroup, at: number): void {
  const voter = group.voters[at]
  if (voter === undefined || voter.voter !== null) return
  if (!voter.run.isEnded) voter.crash()
  voter.start()
}

function pause(world: World, run: Run): void {
  if (run.isPaused || run.isEnded) return
  run.pause()
  world.after(world.between(10, FAULT_MS_MAX), () => {
    if (!run.isEnded) run.resume()
  })
}

function everyone(hosts: number): number[] {
  return Array.from({ length: hosts }, (_, host) => host)
}
