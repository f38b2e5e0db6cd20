/**
 * A primary and its followers under kills, pauses, cuts, lost and late requests, drifting clocks,
 * handovers and forced takeovers. `World.judge` holds each answer to the rules, and the end of the
 * run shows that the database has recovered, and that nothing has vanished.
 */
import type { Policy } from '../../../src/databases/replication/takeover/core/record.ts'
import { Copy } from './copy.ts'
import { contains, FAULTS_MS, World } from './world.ts'

const FAULT_MS_MAX = 12_000
const CALM_MS_MAX = 120_000
const TICK_MS = 250

/** @throws the broken rule */
export function runTakeover(seed: number): World['counts'] {
  const world = new World(seed)
  const { copies } = world
  const isSynchronous = world.below(4) > 0
  const policy: Policy = {
    isSynchronous,
    isAutomatic: !isSynchronous || world.below(6) > 0,
    blocksAlone: isSynchronous && world.below(2) === 0,
  }
  world.hasWitness = world.below(2) === 0
  world.lossShare = [0, 0.02, 0.1][world.below(3)] as number
  world.lateShare = world.below(2) * 0.4
  for (const name of ['a', 'b', 'c'].slice(0, world.hasWitness ? 2 + world.below(2) : 3))
    copies.push(new Copy(world, name))
  copies[0]?.found(policy)
  for (const copy of copies) copy.start()
  for (let atMs = 2_000; atMs < FAULTS_MS; atMs += 1 + world.below(5_000))
    world.after(atMs, () => injectFault(world))

  const healedMs = FAULTS_MS + FAULT_MS_MAX
  let calmWrites = Infinity
  let isLost = false
  for (let atMs = 0; atMs < healedMs + CALM_MS_MAX; atMs += TICK_MS) {
    for (let run; (run = world.queue.next(atMs)) !== null;) run()
    if (atMs === healedMs) calmWrites = world.counts.writes
    if (world.counts.writes > calmWrites) {
      if (isLost) return world.counts
      if (isRecovered(world, policy)) {
        judgeEnd(world)
        if (!policy.isAutomatic || (policy.blocksAlone && copies.length < 3)) return world.counts
        // At last one node is lost for good: the primary, or the taker of its handover.
        const primary = copies.find(({ isPrimary }) => isPrimary) as Copy
        const other = copies.find((copy) => copy !== primary) as Copy
        if (world.below(2) === 0) primary.handOver(other)
        ;(primary.isPrimary ? primary : other).kill()
        calmWrites = world.counts.writes
        isLost = true
      }
    }
    gossip(world)
    for (const copy of copies)
      if (copy.isPrimary && world.below(2) === 0)
        world.after(world.below(TICK_MS), () => copy.serve(world.below(3) > 0 ? 'writes' : 'reads'))
  }
  return world.fail('the database does not recover')
}

function injectFault(world: World): void {
  const { copies, cuts } = world
  const any = (): Copy => copies[world.below(copies.length)] as Copy
  const primary = copies.find(({ isPrimary }) => isPrimary)
  const copy = world.below(2) === 0 ? (primary ?? any()) : any()
  const forMs = 1 + world.below(world.below(2) === 0 ? 1_500 : FAULT_MS_MAX - 1)
  const cut = (others: readonly string[]): void => {
    for (const other of others) {
      cuts.add(`${copy.name} ${other}`)
      world.after(forMs, () => cuts.delete(`${copy.name} ${other}`))
    }
  }
  const kill = (): void => {
    if (!copy.isUp) return
    copy.kill()
    world.after(forMs, () => copy.start())
  }
  const faults = [
    kill,
    kill,
    () => (copy.pausedUntilMs = Math.max(copy.pausedUntilMs, world.nowMs + forMs)),
    () => cut(['quorum', ...copies.map(({ name }) => name)]),
    () => cut(['quorum']),
    () => cut([any().name]),
    () => primary?.handOver(any()),
    () => world.below(2) === 0 && any().successor?.force(copy.nowMs),
    () => world.below(2) === 0 && copy.sights.set(any().name, 'dead'),
  ]
  faults[world.below(faults.length)]?.()
  for (const one of copies) one.poke()
}

/** Each node learns the truth about each other one, sooner or later. */
function gossip(world: World): void {
  for (const copy of world.copies)
    for (const other of world.copies) {
      const isSilent = other.pausedUntilMs > world.nowMs || world.isCut(copy.name, other.name)
      const part = other.isPrimary ? 'up' : other.held === null ? 'absent' : 'following'
      const observed = isSilent || !other.isUp ? 'dead' : part
      if (other === copy || copy.sights.get(other.name) === observed) continue
      if (world.below(isSilent ? 12 : 2) > 0) continue
      copy.sights.set(other.name, observed)
      copy.poke()
    }
}

function isRecovered({ copies, record, promised }: World, policy: Policy): boolean {
  const [primary, ...others] = copies.filter(({ history }) => history !== null)
  if (primary?.isPrimary !== true || others.length > 0 || record === null) return false
  if (record.writer.name !== primary.name || promised.epoch !== record.epoch) return false
  const follows = ({ held, data, offer }: Copy): boolean =>
    offer === null && held?.epoch === record.epoch && contains(primary.data, data)
  const isListed = record.follower !== null || !policy.isSynchronous
  return isListed && copies.every((copy) => copy === primary || follows(copy))
}

function judgeEnd(world: World): void {
  const files = [...world.copies.map(({ data }) => data), ...world.aside]
  for (const commit of world.shown)
    if (!files.some((data) => contains(data, commit)))
      world.fail('a commit that was left behind is not kept aside')
}
