/**
 * Clients of a node with three servers, listed or at peers, under delay, lag, cuts, restarts and
 * promotions. Each read is held against the log of commits, which the node does not know.
 */
import { expect, it } from 'vitest'
import type { ReadLevel } from '../../src/base/core/consistency.ts'
import { createRandom } from '../../src/base/core/random.ts'
import { pause } from '../../src/base/time/clock.ts'
import { FreshReads } from '../../src/databases/copies/fresh-reads.ts'
import { readPosition, writePosition } from '../../src/query-protocol/core/position.ts'
import { VirtualClock } from '../support/clock.ts'

const RUN_MS = 20_000

async function simulate(seed: number) {
  const [clock, random] = [new VirtualClock(), createRandom(seed)]
  const upTo = (ms: number) => pause(clock, random() * ms)
  const servers = ['a', 'b', 'c'].map((peerId) => ({
    peerId,
    lsn: 0,
    received: 0,
    timeline: 1,
    isUp: true,
  }))
  type Server = (typeof servers)[number]
  const anyServer = () => servers[Math.floor(random() * 3)] as Server
  let primary = servers[0] as Server
  /** The last commit through the node. */
  const last = { written: 0 }
  const isListed = seed % 2 === 0
  /** The servers that this node cannot reach, while the others can. */
  let cut: readonly Server[] = []
  const positionOf = ({ timeline, lsn }: Server) =>
    writePosition({ system: '7', timeline, lsn: BigInt(lsn) })
  const ask = async <T>(server: Server, answer: () => T): Promise<T | null> => {
    await upTo(30)
    const given = server.isUp && !cut.includes(server) ? answer() : null
    await upTo(30)
    return given
  }
  const receivedBy = (server: Server) =>
    server === primary ? null : positionOf({ ...server, lsn: server.received })
  const committed = (server = primary) =>
    ask(server, () => (server === primary ? positionOf(server) : null))
  const witnesses = servers.map(({ peerId }) => ({ peerId, isCounted: true, isFailed: false }))
  /** The node beside a server answers also while that is down. */
  const sightingAt = async (server: Server) => {
    await upTo(30)
    if (cut.includes(server)) return null
    if (primary.isUp) return { primary: 'up', position: positionOf(primary) } as const
    const position = server.isUp ? receivedBy(server) : null
    return { primary: server === primary ? 'stopped' : 'silent', position } as const
  }
  const copies = servers.map((server) => ({
    engineKind: 'postgres',
    hasPositions: true,
    get isPrimary() {
      return server === primary
    },
    get ready() {
      return server.isUp
    },
    address: server.peerId,
    shown: () => ask(server, () => positionOf(server)),
    received: () => ask(server, () => receivedBy(server)),
    reaches: async (text: string) => {
      const { timeline, lsn = 0n } = readPosition(text) ?? {}
      return (await ask(server, () => server.timeline === timeline && server.lsn >= lsn)) === true
    },
  })) as never[]
  const reads = new FreshReads({
    self: { peerId: 'self' },
    copies: {
      isReplicated: true,
      listed: isListed ? copies : [],
      copyAt: (id) => copies['abc'.indexOf(id)] ?? null,
    },
    local: () => null,
    primary: () => ({ ...primary, system: '7' }) as never,
    isPrimaryUp: () => primary.isUp,
    roundTripMs: () => 30,
    askCommitted: (finish) => void committed().then(finish),
    outage: {
      database: 'db',
      way: () => ({ place: primary.peerId, ask: () => committed(), state: () => 'silent' }),
      ownCopies: () => new Map(isListed ? copies.map((copy, at) => ['abc'[at]!, copy]) : []),
      census: () => ({ witnesses, isSelfCounted: false, known: 3, needed: 2 }),
      askMember: (id) => sightingAt(servers['abc'.indexOf(id)]!),
    },
    clock,
  })
  const seen = {
    faults: [] as string[],
    answers: 0,
    withoutPrimary: 0,
    duringCut: 0,
    promotions: 0,
  }

  const write = async () => {
    await upTo(1_500)
    const server = primary
    const state = await ask(server, () =>
      server === primary ? { ...server, lsn: ++server.lsn } : null,
    )
    if (state === null) return
    if (random() < 0.5) reads.positions.handleWritten()
    else reads.positions.handleWrittenAt(upTo(30).then(() => positionOf(state)))
    last.written = state.lsn
  }
  const writeElsewhere = () => upTo(200).then(() => primary.isUp && primary.lsn++)
  const replay = (server: Server) => async () => {
    await upTo(random() < 0.02 ? 2_000 : 40)
    if (server !== primary) server.lsn = server.received
  }
  const receive = (server: Server) => async () => {
    await upTo(random() < 0.02 ? 1_000 : 20)
    if (primary.isUp) Object.assign(server, { received: primary.lsn, timeline: primary.timeline })
  }
  const cutOff = async () => {
    await upTo(4_000)
    cut = servers.filter((server) => server === primary || random() < 0.5)
    await upTo(1_500)
    cut = []
  }
  const fail = async () => {
    await upTo(3_000)
    const failed = primary
    failed.isUp = false
    await pause(clock, 200 + random() * 1_000)
    const second = anyServer()
    second.isUp = false
    await upTo(800)
    second.isUp = second !== failed
    const next = anyServer()
    if (next !== failed && next.timeline === failed.timeline) {
      // The commits that the new primary lacks are lost, and the others are rewound.
      primary = next
      next.timeline++
      next.lsn = next.received
      last.written = Math.min(last.written, next.lsn)
      for (const server of servers) server.received = server.lsn = Math.min(server.lsn, next.lsn)
      seen.promotions++
    }
    failed.isUp = true
  }
  const read = (level: Exclude<ReadLevel, 'eventual'>) => async () => {
    await upTo(100)
    const [server, { timeline, lsn, isUp }] = [anyServer(), primary]
    const [written, wasCut] = [last.written, cut.length > 0]
    const received = servers.map((one) => (one === primary ? 0 : one.received))
    const lost = new Set<Server>()
    clock.setTimer(0, function note() {
      for (const one of servers) if (!one.isUp || cut.includes(one)) lost.add(one)
      if (!primary.isUp) wasDown = true
      if (isRunning) clock.setTimer(5, note)
    })
    let [wasDown, isRunning] = [!isUp, true]
    const position = await reads.requiredAt(server.peerId, level)
    isRunning = false
    if (position === null || !(await reads.reaches(server.peerId, position))) return
    const answer = await ask(server, () => server.lsn)
    if (answer === null || primary.timeline !== timeline) return
    const kept = Math.max(0, ...received.filter((_, at) => !lost.has(servers[at]!)))
    const least = { strong: lsn, node: written, latest: wasDown ? kept : lsn }[level]
    if (answer < least) seen.faults.push(`seed ${seed}, ${level}: ${answer} < ${least}`)
    seen.answers++
    seen.withoutPrimary += Number(!isUp && level === 'latest')
    seen.duringCut += Number(wasCut && isUp && level === 'latest')
  }

  const readers = (['strong', 'node', 'latest', 'latest'] as const).map(read)
  const untilMs = clock.nowMs() + RUN_MS
  const replicas = [...servers.map(receive), ...servers.map(replay)]
  const running = [write, writeElsewhere, fail, cutOff, ...replicas, ...readers].map(
    async (work) => {
      while (clock.nowMs() < untilMs) await work()
    },
  )
  await clock.pass(RUN_MS + 10_000)
  await Promise.all(running)
  return seen
}

it('each level keeps its promise, and the default sees all that a reachable copy has', async () => {
  const runs = await Promise.all(
    Array.from({ length: Number(process.env['SEEDS'] ?? 20) }, (_, seed) => simulate(seed)),
  )
  expect(runs.flatMap(({ faults }) => faults)).toEqual([])
  for (const count of ['answers', 'withoutPrimary', 'duringCut', 'promotions'] as const)
    expect(runs.reduce((sum, run) => sum + run[count], 0)).toBeGreaterThan(20)
})
