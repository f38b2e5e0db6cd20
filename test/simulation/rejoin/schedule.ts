/**
 * Generates stops, crashes, stalls, replacements and removals in two meshes with one key, whose
 * nodes take over each other's freed addresses. Each mesh must heal, and the two must stay apart.
 */
import { randomInteger } from '../../../src/base/core/random.ts'
import { addressOf, World, type Folder, type Process } from './world.ts'

const MEET_WITHIN_MS = 30_000
/** Every node visits its absent members within this time. */
const ROUND_MS = 20_000

interface Machine {
  readonly mesh: 'production' | 'staging'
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
  const tell = ({ mesh, folder, host }: Machine, what: string) =>
    story.push(
      `${(clock.nowMs() / 1000).toFixed(1)} s  ${mesh} ${folder.peerId} at ${host}: ${what}`,
    )
  let hosts = 0
  const newMesh = (mesh: Machine['mesh'], size: number): Machine[] => {
    const seed = hosts + 1
    return Array.from({ length: size }, (_, index) => ({
      mesh,
      folder: world.newFolder(),
      host: ++hosts,
      seeds: index === 0 ? [] : [seed],
      process: null,
    }))
  }
  const machines = [...newMesh('production', 3 + below(4)), ...newMesh('staging', 1 + below(2))]
  const fellowsOf = ({ mesh }: Machine) => machines.filter((other) => other.mesh === mesh)
  const meshOf = new Map<string, Machine['mesh']>()
  let hasSharedAddress = false
  const start = (machine: Machine) => {
    tell(machine, `starts with the seeds [${machine.seeds.join()}]`)
    meshOf.set(machine.folder.peerId, machine.mesh)
    machine.process = world.start(machine.folder, machine.host, machine.seeds)
  }
  const changeAndStart = (machine: Machine) => {
    const change = below(10)
    if (change < 2) machine.folder = world.newFolder()
    if (change === 1 || change === 2) machine.host = ++hosts
    const fellows = fellowsOf(machine)
    if (change < 3 && below(2) === 0) machine.seeds = [fellows[below(fellows.length)]!.host]
    start(machine)
  }
  /** Anybody with the key may answer at a seed, so a seed's address stays in its mesh. */
  const isSeed = ({ host }: Machine) =>
    machines.some(
      ({ seeds, process }) => seeds.includes(host) || process?.seeds.includes(addressOf(host)),
    )
  /** Gives the address of a stopped machine to a new node of the other mesh. */
  const handOver = (machine: Machine) => {
    const remover = fellowsOf(machine).find(({ process }) => process?.hasJoined)
    if (remover !== undefined && below(2) === 0) {
      tell(machine, `is removed at ${remover.folder.peerId}`)
      remover.process!.remove(machine.folder.peerId)
      machine.folder = world.newFolder()
    }
    const others = machines.filter(({ mesh }) => mesh !== machine.mesh)
    const { mesh, host } = others[below(others.length)]!
    const seeds = below(4) === 0 ? [] : [host]
    const heir = { mesh, folder: world.newFolder(), host: machine.host, seeds, process: null }
    machine.host = ++hosts
    machines.push(heir)
    hasSharedAddress = true
    start(heir)
  }
  const strangers = () =>
    machines.flatMap(({ mesh, folder, process }) =>
      (process?.machine.members() ?? [])
        .map(({ signed }) => signed.record.peerId)
        .filter((peerId) => meshOf.get(peerId) !== mesh)
        .map((peerId) => `${mesh} ${folder.peerId} has taken in ${peerId} of the other mesh`),
    )
  machines.forEach(start)
  await world.pass(8_000)
  if (below(2) === 0) for (const machine of machines) machine.seeds = []

  for (let steps = 8 + below(24); steps > 0; steps--) {
    const machine = machines[below(machines.length)]!
    const { process } = machine
    const fault = (['stops', 'stops', 'stops', 'crashes', 'vanishes', 'stalls'] as const)[below(6)]!
    if (process === null && !isSeed(machine) && below(4) === 0) handOver(machine)
    else if (process === null) changeAndStart(machine)
    else if (process.stalledUntilMs > clock.nowMs()) continue
    else {
      tell(machine, fault)
      if (fault === 'stalls') process.stalledUntilMs = clock.nowMs() + 2_000 + below(20_000)
      else if (fault === 'stops') await process.stop()
      else process.crash(fault === 'vanishes')
      if (fault !== 'stalls') machine.process = null
    }
    await world.pass(below(4) === 0 ? below(20_000) : below(2_000))
    if (strangers().length > 0) return [...story, ...strangers()].join('\n')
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
  if (hasSharedAddress) await world.pass(ROUND_MS)
  return strangers().length > 0 ? [...story, ...strangers()].join('\n') : null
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
 * The processes of which one knows the next: by a seed, or by its folder or table, which must have
 * both the address and the PeerId.
 */
function groupsOf(running: readonly Process[]): Process[][] {
  const knows = ({ seeds, folder, machine }: Process, other: Process) => {
    const inTable = machine.members().map(({ signed }) => signed.record)
    const onDisk = (folder.snapshot?.members ?? []).filter(({ peerId }) => !machine.member(peerId))
    const addresses = [...inTable, ...onDisk].flatMap(({ tcpMultiaddrs }) => tcpMultiaddrs)
    return (
      seeds.includes(other.address) ||
      addresses.includes(`${other.address}/p2p/${other.folder.peerId}`)
    )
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
