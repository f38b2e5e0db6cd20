/** Generates clones of running, stalled and stopped nodes, between honest restarts. */
import { randomInteger } from '../../../src/base/core/random.ts'
import { World, type Process } from './world.ts'

const SETTLE_MS = 45_000
const STEP_MS = 250
const EVENTS = ['running', 'running', 'stalled', 'stopped', 'restart', 'restart'] as const

/** Returns the story of a run that breaks a rule; null otherwise. */
export async function runClones(seed: number): Promise<string | null> {
  const world = new World(seed)
  const below = (count: number) => randomInteger(world.random, count)
  const story = [`SEED=${seed}`]
  let hosts = 0
  const nodes = Array.from({ length: 2 + below(4) }, () =>
    world.start(world.newFolder(below(4) === 0), ++hosts, [1]),
  )
  await world.pass(8_000)
  const hostOf = ({ address }: Process) => Number(address.split('/')[2]!.split('.')[3])
  const runOf = ({ machine }: Process) => machine.self.record.datagramEpoch
  const runAt = (peer: Process, { folder }: Process) =>
    peer.machine.member(folder.peerId)?.signed.record.datagramEpoch

  for (let steps = 2 + below(3); steps > 0; steps--) {
    const [at, event] = [below(nodes.length), EVENTS[below(EVENTS.length)]!]
    const original = nodes[at]!
    const peers = nodes.filter((node) => node !== original)
    const seeds = () => [
      hostOf(peers[below(peers.length)]!),
      ...(below(3) ? [] : [hostOf(original)]),
    ]
    if (event === 'stalled') {
      original.stalledUntilMs = world.clock.nowMs() + 1_000 + below(10_000)
      await world.pass(below(1_000))
    } else if (event !== 'running') {
      if (below(3) === 0) await original.stop()
      else original.crash(below(2) === 0)
      await world.pass(below(1_500))
    }
    const count = event === 'restart' ? 1 : 1 + below(3)
    story.push(`${world.clock.nowMs()} ms: ${count} copies of ${original.folder.peerId}, ${event}`)
    const copies: Process[] = []
    while (copies.length < count) {
      const host = event === 'restart' && below(2) === 0 ? hostOf(original) : ++hosts
      copies.push(world.start({ ...original.folder }, host, seeds()))
      if (below(2) === 0) await world.pass(below(20))
    }

    const running = () => [original, ...copies].filter(({ isRunning }) => isRunning)
    const isSettled = () => {
      const [only, ...others] = running()
      const isKnown = (peer: Process) =>
        peer.links.has(only!) && runAt(peer, only!) === runOf(only!)
      return only !== undefined && others.length === 0 && peers.every(isKnown)
    }
    for (let ms = 0; ms < SETTLE_MS && !isSettled(); ms += STEP_MS) {
      await world.pass(STEP_MS)
      const isSwapped = (peer: Process) =>
        runAt(peer, original) !== runOf(original) || copies.some((copy) => peer.links.has(copy))
      if (event === 'running' && (original.isDisplaced || peers.some(isSwapped)))
        return [...story, 'a clone has taken the place of a process that answers'].join('\n')
    }
    const describe = (node: Process) =>
      `${node.folder.peerId} at ${hostOf(node)} is linked to [${[...node.links].map(hostOf).join()}] and knows the run ${runAt(node, original) ?? runOf(node)}`
    if (!isSettled()) return [...story, ...[...running(), ...peers].map(describe)].join('\n')
    nodes[at] = running()[0]!
    await world.pass(Math.max(3_000, original.stalledUntilMs - world.clock.nowMs() + 3_000))
  }
  return null
}
