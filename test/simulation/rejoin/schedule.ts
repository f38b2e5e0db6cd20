/** Generates stops, crashes, stalls and replacements, and judges the mesh that is left. */
import { randomInteger } from '../../../src/base/core/random.ts'
import { World, type Folder, type Process } from './world.ts'

const MEET_WITHIN_MS = 30_000

interface Machine {
  folder: Folder
  host: number
  seeds: number[]
  process: Process | null
}

/** Returns the story of a run that breaks the rule; null otherwise. */
export async function runSchedule(seed: number): Promise<string | null> {
  const world = new World(seed)
  const { random, clock } = world
  const below = (count: number) => randomInteger(random, count)
  const story: string[] = [`SEED=${seed}`]
  const tell = ({ folder, host }: Machine, what: string) =>
    story.push(`${(clock.nowMs() / 1000).toFixed(1)} s  ${folder.peerId} at ${host}: ${what}`)
  let hosts = 3 + below(4)
  const machines = Array.from({ length: hosts }, (_, index): Machine => {
    return {
      folder: world.newFolder(),
      host: index + 1,
      seeds: index === 0 ? [] : [1],
      process: null,
    }
  })
  const start = (machine: Machine) => {
    tell(machine, `starts with the seeds [${machine.seeds.join()}]`)
    machine.process = world.start(machine.folder, machine.host, machine.seeds)
  }
  const changeAndStart = (machine: Machine) => {
    const change = below(10)
    if (change < 2) machine.folder = world.newFolder()
    if (change === 1 || change === 2) machine.host = ++hosts
    if (change < 3 && below(2) === 0) machine.seeds = [machines[below(machines.length)]!.host]
    start(machine)
  }
  machines.forEach(start)
  await world.pass(8_000)
  if (below(2) === 0) for (const machine of machines) machine.seeds = []

  for (let steps = 6 + below(20); steps > 0; steps--) {
    const machine = machines[below(machines.length)]!
    const { process } = machine
    const fault = (['stops', 'stops', 'stops', 'crashes', 'vanishes', 'stalls'] as const)[below(6)]!
    if (process === null) changeAndStart(machine)
    else if (process.stalledUntilMs > clock.nowMs()) continue
    else {
      tell(machine, fault)
      if (fault === 'stalls') process.stalledUntilMs = clock.nowMs() + 2_000 + below(20_000)
      else if (fault === 'stops') await process.stop()
      else process.crash(fault === 'vanishes')
      if (fault !== 'stalls') machine.process = null
    }
    await world.pass(below(4) === 0 ? below(20_000) : below(2_000))
  }
  for (const machine of machines)
    if (machine.process === null && below(4) > 0) changeAndStart(machine)
  const running = machines.flatMap(({ process }) => process ?? [])
  await world.pass(
    Math.max(0, ...running.map(({ stalledUntilMs }) => stalledUntilMs - clock.nowMs())),
  )

  const groups = groupsOf(running)
  const apart = (holds: (one: Process, other: Process) => boolean) =>
    groups.flatMap((group) =>
      group.flatMap((one) =>
        group
          .filter((other) => other !== one && !holds(one, other))
          .map(
            ({ folder }) =>
              `${one.folder.peerId} has ${folder.peerId} as ${one.machine.stateOf(folder.peerId)}`,
          ),
      ),
    )
  const lastProbationMs = () => {
    const members = running.flatMap(({ machine }) => machine.members())
    return Math.max(0, ...members.map((one) => (one.probationUntilMs ?? 0) - clock.nowMs()))
  }
  // A member that has stalled is on probation first, which must end at the time that was announced.
  for (const holds of [hasMet, takesIn]) {
    const withinMs = holds === hasMet ? MEET_WITHIN_MS : lastProbationMs() + 1_000
    for (let ms = 0; ms < withinMs && apart(holds).length > 0; ms += 1_000) await world.pass(1_000)
    world.faults.push(...apart(holds).map((text) => `after ${withinMs} ms: ${text}`))
    if (world.faults.length > 0) return [...story, ...world.faults].join('\n')
  }
  return null
}

function hasMet(one: Process, other: Process): boolean {
  const member = one.machine.member(other.folder.peerId)
  return takesIn(one, other) || typeof member?.probationUntilMs === 'number'
}

function takesIn(one: Process, { folder, machine }: Process): boolean {
  const member = one.machine.member(folder.peerId)
  return (
    member?.state === 'alive' &&
    member.signed.record.datagramEpoch === machine.self.record.datagramEpoch
  )
}

/**
 * The processes of which one knows an address of the next, by its seeds, its folder or its table.
 */
function groupsOf(running: readonly Process[]): Process[][] {
  const knows = ({ seeds, folder, machine }: Process, other: Process) => {
    const inTable = machine.members().map(({ signed }) => signed.record)
    const onDisk = (folder.snapshot?.members ?? []).filter(({ peerId }) => !machine.member(peerId))
    const addresses = [...inTable, ...onDisk].flatMap(({ tcpMultiaddrs }) => tcpMultiaddrs)
    return [...seeds, ...addresses].some((address) => address.startsWith(other.address))
  }
  let groups: Process[][] = []
  for (const one of running) {
    const linked = groups.filter((group) =>
      group.some((other) => knows(one, other) || knows(other, one)),
    )
    groups = [...groups.filter((group) => !linked.includes(group)), [one, ...linked.flat()]]
  }
  return groups
}
