/** Writers and readers at one node, with a far primary whose answers come late and out of order. */
import { expect, it } from 'vitest'
import { createRandom } from '../../src/base/core/random.ts'
import { pause } from '../../src/base/time/clock.ts'
import { ReadPositions } from '../../src/databases/copies/read-positions.ts'
import { readPosition, writePosition } from '../../src/query-protocol/core/position.ts'
import { VirtualClock } from '../support/clock.ts'

const TRIP_MS = 70
const RUN_MS = 2_000

async function simulate(seed: number, { jitterMs = 0, lossRatio = 0 }) {
  const [clock, random] = [new VirtualClock(), createRandom(seed)]
  const oneWay = () => pause(clock, TRIP_MS / 2 + random() * jitterMs)
  const log = { committed: 0n, acknowledged: 0n }
  const position = () => writePosition({ system: '7', timeline: 1, lsn: log.committed })
  const positions = new ReadPositions({
    self: { peerId: 'self' },
    local: () => null,
    primary: () => null,
    isPrimaryUp: () => true,
    roundTripMs: () => TRIP_MS,
    askCommitted: (finish) =>
      void oneWay()
        .then(position)
        .then((answer) => oneWay().then(() => finish(answer))),
    clock,
  })
  const write = async () => {
    await oneWay()
    const [lsn, brought] = [++log.committed, position()]
    await oneWay()
    const lateMs = random() < lossRatio ? 100 : 0.1
    if (random() < lossRatio) positions.handleWritten()
    else positions.handleWrittenAt(pause(clock, lateMs).then(() => brought))
    if (lsn > log.acknowledged) log.acknowledged = lsn
  }
  const seen = { stale: 0, node: [] as number[], strong: [] as number[] }
  const read = (level: 'node' | 'strong') => async () => {
    const [startedMs, due] = [clock.nowMs(), level === 'node' ? log.acknowledged : log.committed]
    const required = positions.known('copy', level) ?? (await positions.required('copy', level))
    if ((readPosition(required ?? '')?.lsn ?? 0n) < due) seen.stale++
    seen[level].push(clock.nowMs() - startedMs)
  }
  const clients = [write, write, read('node'), read('node'), read('strong'), read('strong')]
  const running = clients.map(async (work) => {
    for (const untilMs = clock.nowMs() + RUN_MS; clock.nowMs() < untilMs; await work())
      await pause(clock, random() * 30)
  })
  await clock.pass(2 * RUN_MS)
  await Promise.all(running)
  return seen
}

it.each([1, 2, 3, 4, 5, 6, 7, 8])('no read gets too early a position, seed %i', async (seed) => {
  const { stale, node } = await simulate(seed, { jitterMs: 60, lossRatio: 0.2 })
  expect([stale, node.length > 20]).toEqual([0, true])
})

it("a strong read waits one round trip, and a read of its node's writes none", async () => {
  const { node, strong } = await simulate(1, {})
  expect(Math.max(...strong)).toBeLessThan(1.05 * TRIP_MS)
  expect(Math.max(...node)).toBeLessThan(1)
})

it('reads at a primary that is down do not hold up the level node', () => {
  const primary = { isUp: true }
  const positions = new ReadPositions({
    self: { peerId: 'self' },
    local: () => null,
    primary: () => null,
    isPrimaryUp: () => primary.isUp,
    askCommitted: (finish) => finish(null),
    clock: new VirtualClock(),
  })
  positions.handleReadAtPrimary(true)
  expect(positions.known('copy', 'node')).toBeNull()
  primary.isUp = false
  expect(positions.known('copy', 'node')).toBe('')
})
