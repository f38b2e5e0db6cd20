import { expect, it } from 'vitest'
import {
  ConnectionQueue,
  Group,
  Limit,
  longestIdle,
  type Slot,
} from '../../../../../src/engines/postgres/pool/core/connection-queue.ts'
import {
  shareOfLimit,
  shareOfServer,
} from '../../../../../src/engines/postgres/pool/core/shares.ts'

function open(max: number, { reserve = 0, loginsMax = Infinity } = {}) {
  const queue = new ConnectionQueue(() => loginsMax)
  const server = new Limit((withReserve) => max + (withReserve ? reserve : 0))
  const closed: Slot[] = []
  const callers = (count: number, ...limits: Limit[]) => {
    const group = new Group([...limits, server])
    const held: Slot[] = []
    const grant = (slot: Slot, replaced: readonly Slot[]) => {
      held.push(slot)
      closed.push(...replaced)
    }
    for (let i = 0; i < count; i++)
      queue.add(0, group, {
        sinceMs: 0,
        findIdle: () => longestIdle(group.own),
        mayOpen: () => true,
        grant,
      })
    return held
  }
  const release = (held: Slot[], nowMs = 0) => {
    queue.set(nowMs, held.shift() as Slot, 'idle')
    queue.serve(nowMs)
  }
  return { queue, server, closed, callers, release }
}

it('closes an idle connection of another group at the limit, and only then', () => {
  const { callers, release, closed } = open(2)
  release(callers(1))
  expect([callers(1).length, closed.length]).toEqual([1, 0])
  expect([callers(2).length, closed.length]).toEqual([1, 1])
})

it("closes the role's own connection at the role's limit", () => {
  const { callers, release, closed } = open(2)
  const role = new Limit(() => 1)
  release(callers(1))
  const held = callers(1, role)
  const [ofRole] = held
  release(held)
  callers(1, role)
  expect(closed).toHaveLength(1)
  expect(closed[0]).toBe(ofRole)
})

it('lets no waiter at its own limit hold up others', () => {
  const { callers } = open(10)
  expect(callers(100, new Limit(() => 2))).toHaveLength(2)
  expect(callers(100)).toHaveLength(8)
})

it('keeps a reserve for groups that have few', () => {
  const { callers } = open(6, { reserve: 3 })
  expect([callers(100), callers(100), callers(100)].map(({ length }) => length)).toEqual([6, 2, 1])
})

it('settles on equal parts, and then needs no more logins', () => {
  const { callers, release, closed } = open(10)
  const [many, few] = [callers(1_000), callers(100)]
  for (let i = 0; i < 50; i++) for (const held of [many, few]) release(held)
  expect([many.length, few.length, closed.length]).toEqual([5, 5, 5])
})

it('serves a group that was passed over', () => {
  const { callers, release } = open(5)
  const [slow, fast] = [callers(4), callers(100)]
  const last = callers(1)
  release(fast, 100)
  expect([slow.length, fast.length, last.length]).toEqual([4, 1, 0])
  release(fast, 300)
  expect(last).toHaveLength(1)
})

it('paces logins, but not behind one that hangs', () => {
  const { queue, callers } = open(10, { loginsMax: 2 })
  const held = callers(10)
  expect(held).toHaveLength(2)
  queue.serve(1_000)
  expect(held).toHaveLength(4)
})

it('pauses after the server has refused a connection', () => {
  const { queue, server, callers } = open(10)
  server.handleRefused(0)
  const held = callers(1)
  expect(held).toHaveLength(0)
  queue.serve(200)
  expect(held).toHaveLength(1)
})

it.each([1, 2, 3, 10])('%i busy nodes settle on shares that leave room', (count) => {
  const shares = Array<number>(count).fill(0)
  const total = () => shares.reduce((sum, share) => sum + share + 1, 0)
  for (let round = 0; round < 20; round++)
    for (const [at, own] of shares.entries())
      shares[at] = shareOfServer({ max: 97, foreign: total() - own }, 0, true)
  expect(total()).toBeLessThanOrEqual(92)
  expect(total()).toBeGreaterThan(70)
})

it('leaves a part of a CONNECTION LIMIT, but fills a small one for a stalled queue', () => {
  const shares = (isStalled: boolean) =>
    [0, 2, 5, 40].map((max) => shareOfLimit({ max, foreign: 0 }, 0, isStalled))
  expect(shares(false)).toEqual([1, 2, 4, 30])
  expect(shares(true)).toEqual([1, 2, 5, 30])
})

it('gives every second connection to a caller that has not just had a turn', () => {
  let max = 0
  const [queue, group] = [new ConnectionQueue(() => Infinity), new Group([new Limit(() => max)])]
  let order = ''
  for (const name of 'ABCDab')
    queue.add(0, group, {
      sinceMs: 0,
      hadTurn: name < 'a',
      findIdle: () => undefined,
      mayOpen: () => true,
      grant: () => (order += name),
    })
  max = 6
  queue.serve(0)
  expect(order).toBe('AaBbCD')
})
