/** The faults of a run, and the commands of its operator. Each fault ends by itself. */
import { MeshError } from '../../../src/base/errors.ts'
import type { Clients } from './clients.ts'
import { QUORUM } from '../processes/coordination.ts'
import { DATABASE, type Host } from './host.ts'
import type { World } from './world.ts'

export const FAULT_MS_MAX = 8_000
const BURST_MS = 80

interface Strike {
  readonly world: World
  readonly clients: Clients
  /** The primary in half of all cases. */
  readonly host: Host
  readonly primary: Host
  /** The synchronous follower, if there is one. */
  readonly follower: Host
  /** Runs the callback when the fault ends. */
  readonly atEnd: (mend: () => void) => void
}

export const FAULTS = {
  kill,
  'power cut': ({ host, atEnd }) => {
    host.cutPower()
    atEnd(() => host.start())
  },
  'power cut of all under load': (strike) => {
    const { world, primary } = strike
    for (const host of world.hosts) {
      world.scheduler.after(BURST_MS / 2, () => host.cutPower())
      const delayMs = host === primary ? FAULT_MS_MAX : BURST_MS + world.scheduler.below(1_000)
      world.scheduler.after(delayMs, () => host.start())
    }
    writeBurst(strike)
  },
  'kill of the primary under load': (strike) => {
    const { world, primary } = strike
    writeBurst(strike)
    world.scheduler.after(world.scheduler.below(BURST_MS), () => primary.kill())
    world.scheduler.after(FAULT_MS_MAX, () => primary.start())
  },
  'crash in a takeover': (strike) => {
    const { world, primary, atEnd } = strike
    world.onTakeover = (host) => crashSoon({ ...strike, host }, 40)
    primary.kill()
    atEnd(() => {
      world.onTakeover = () => undefined
      primary.start()
    })
  },
  'crash in a write to the disk': (strike) => crashSoon(strike, 100),
  freeze: ({ world, host }) => {
    const { process } = host.disk
    if (process !== null)
      process.frozenUntilMs = Math.max(
        process.frozenUntilMs,
        world.scheduler.nowMs + lengthOf(world),
      )
  },
  isolation: isolate,
  'cut from the quorum': ({ world, host, atEnd }) => atEnd(world.network.cut(host.name, QUORUM)),
  'cut between two nodes': ({ world, primary, follower, atEnd }) =>
    atEnd(world.network.cut(primary.name, follower.name)),
  'reset of streams': ({ world, host }) => {
    if (host.node !== null) world.network.reset(host.node.process)
  },
  'lossy network': ({ world, atEnd }) => {
    world.network.lossRatio = 0.1
    atEnd(() => (world.network.lossRatio = 0))
  },
  'late changes of the record': ({ world, atEnd }) => {
    world.coordination.lateRatio = 0.7
    atEnd(() => (world.coordination.lateRatio = 0))
  },
  'false death of a busy primary': (strike) => {
    const { world, primary, follower, atEnd } = strike
    atEnd(world.network.cut(primary.name, QUORUM))
    follower.node?.membership.declareFailed(primary.name)
    writeBurst(strike)
  },
  'long isolation of the primary': (strike) => {
    const atEnd = (mend: () => void): void => strike.world.scheduler.after(FAULT_MS_MAX, mend)
    isolate({ ...strike, host: strike.primary, atEnd })
  },
  'slow disk': ({ host: { disk }, atEnd }) => {
    const { syncMsMax } = disk
    disk.syncMsMax = 400
    if (syncMsMax !== disk.syncMsMax) atEnd(() => (disk.syncMsMax = syncMsMax))
  },
  'failing disk': failDisk,
  'failing disk in a takeover': (strike) => {
    failDisk({ ...strike, host: strike.follower })
    kill({ ...strike, host: strike.primary })
  },
  handover,
  'crash in a handover': (strike) => {
    const { world, primary, follower } = strike
    crashSoon({ ...strike, host: world.scheduler.pick([primary, follower]) }, 150)
    handover(strike)
  },
  'failing disk in a handover': (strike) => {
    const { world, primary, follower } = strike
    const host = world.scheduler.pick([primary, follower])
    world.scheduler.after(world.scheduler.below(120), () => failDisk({ ...strike, host }))
    handover(strike)
  },
  'forced takeover': ({ world, primary, host, atEnd }) => {
    const { node } = host
    if (node === null || host === primary) return
    primary.kill()
    atEnd(() => primary.start())
    world.forced.add(host.name)
    node.membership.declareFailed(primary.name)
    command(world, host, async () => {
      for await (const risk of node.takeover.force(DATABASE, new AbortController().signal))
        world.scheduler.note(`${host.name} is forced: ${risk}`)
    })
  },
  'orderly stop': ({ world, host }) =>
    command(world, host, async () => {
      await host.stop(world.scheduler.chance(0.5))
      world.scheduler.after(world.scheduler.below(3_000), () => host.start())
    }),
} satisfies Record<string, (strike: Strike) => void>

export type Fault = keyof typeof FAULTS

export function strike(world: World, clients: Clients, fault: Fault): void {
  const { scheduler, hosts, record } = world
  const primary = world.primaries[0] ?? world.host(record?.writer.name) ?? scheduler.pick(hosts)
  const others = hosts.filter((host) => host !== primary)
  const follower =
    others.find(({ name }) => name === record?.follower?.name) ?? scheduler.pick(others)
  const host = scheduler.chance(0.5) ? primary : scheduler.pick(others)
  const endMs = scheduler.nowMs + lengthOf(world)
  const atEnd = (mend: () => void): void => scheduler.after(endMs - scheduler.nowMs, mend)
  scheduler.note(`FAULT ${fault}, at ${host.name}, until ${Math.round(endMs)}`)
  FAULTS[fault]({ world, clients, host, primary, follower, atEnd })
}

function lengthOf({ scheduler }: World): number {
  return 1 + scheduler.below(scheduler.chance(0.4) ? 1_500 : FAULT_MS_MAX - 1)
}

function kill({ host, atEnd }: Strike): void {
  host.kill()
  atEnd(() => host.start())
}

function writeBurst({ world, clients }: Strike): void {
  for (let atMs = 0; atMs < BURST_MS; atMs += 5) world.scheduler.after(atMs, () => clients.write())
}

function isolate({ world, host, atEnd }: Strike): void {
  for (const name of [QUORUM, ...world.hosts.map((other) => other.name)])
    if (name !== host.name) atEnd(world.network.cut(host.name, name))
}

function failDisk({ world: { scheduler }, host: { disk, name }, atEnd }: Strike): void {
  const code = scheduler.pick(['EIO', 'EIO', 'ENOSPC', 'EROFS'] as const)
  disk.failure = { code, ratio: scheduler.pick([0.02, 0.1, 1]) }
  scheduler.note(`${name}'s disk fails with ${code}, ratio ${disk.failure.ratio}`)
  atEnd(() => (disk.failure = null))
}

/** Ends the node at one of its next writes to the disk. */
function crashSoon({ world: { scheduler }, host, atEnd }: Strike, writesMax: number): void {
  let left = scheduler.below(writesMax)
  host.disk.onWrite = () => {
    if (left-- !== 0) return
    const { process } = host.disk
    if (process === null) return
    // The process still finishes its turn, as other threads would.
    process.frozenUntilMs = scheduler.nowMs + 1
    scheduler.after(0, () => (scheduler.chance(0.7) ? host.cutPower() : host.kill()))
    scheduler.after(1 + scheduler.below(3_000), () => host.start())
  }
  atEnd(() => (left = -1))
}

function handover({ world, host, follower }: Strike): void {
  const to = { peerId: follower.name, name: follower.name }
  const { node } = host
  command(world, host, async () => {
    for (let isRepeat = false; (await node?.replication.promote(DATABASE, to, isRepeat)) === false;)
      isRepeat = true
    world.counts.handovers++
  })
}

/** Runs a command of the operator at a node. It may be refused. */
function command({ scheduler }: World, { node }: Host, work: () => Promise<void>): void {
  node?.process.setTimer(1, () => {
    work().catch((error: unknown) => {
      if (error instanceof MeshError || 'code' in (error as Error))
        scheduler.note(`refused: ${(error as Error).message}`)
      else scheduler.fail(error)
    })
  })
}
