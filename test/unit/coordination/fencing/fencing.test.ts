/** Lets the store go back under nodes that keep and exchange their records of tokens. */
import { beforeEach, describe, expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import type { TokenRecord } from '../../../../src/coordination/fencing/core/record.ts'
import { Fencing } from '../../../../src/coordination/fencing/fencing.ts'
import { SharedRecord } from '../../../../src/coordination/fencing/shared-record.ts'
import { Leases } from '../../../../src/coordination/leases/leases.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog as log } from '../../../support/log.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

interface TestNode {
  readonly shared: SharedRecord
  readonly fencing: Fencing
  readonly leases: Leases
}

const { signal } = new AbortController()
const behind = { code: 'ERR_TOKENS_BEHIND' }
let clock: VirtualClock
let store: MemoryCoordination
let running: Map<string, TestNode>
let disks: Map<string, TokenRecord>
let fullDisks: Set<string>
let messages: number

beforeEach(() => {
  clock = new VirtualClock()
  store = new MemoryCoordination(clock)
  running = new Map()
  disks = new Map()
  fullDisks = new Set()
  messages = 0
})

/** Starts a node with the record on its disk, and connects it to the running ones. */
async function start(peerId: string): Promise<TestNode> {
  await clock.pass(100)
  const agreement = store.join(peerId)
  const peers = (): string[] => [...running.keys()].filter((other) => other !== peerId)
  const write = (record: TokenRecord): Promise<void> => {
    if (fullDisks.has(peerId))
      return Promise.reject(new MeshError('ERR_DATA_DIR_UNUSABLE', 'no space left'))
    disks.set(peerId, record)
    return Promise.resolve()
  }
  const ask = async (other: string, record: TokenRecord): Promise<unknown> => {
    messages++
    return await running.get(other)?.shared.handleRecord(record, peerId)
  }
  const stored = disks.get(peerId) ?? null
  const shared = new SharedRecord({ file: { write }, stored, peers, ask, clock, log })
  const fencing = new Fencing({ agreement, shared, store: 'the store', clock, log })
  const holder = () => ({ peerId, name: peerId })
  const node = { shared, fencing, leases: new Leases({ agreement, fencing, holder, clock, log }) }
  running.set(peerId, node)
  shared.begin()
  for (const other of peers()) shared.handleJoined(other)
  await clock.pass(100)
  return node
}

async function timed<T>(work: Promise<T>): Promise<T> {
  await Promise.all([work.catch(() => undefined), clock.pass(200)])
  return await work
}

async function token({ leases }: TestNode): Promise<number> {
  const lease = await timed(leases.acquire('job'))
  await timed(lease.release())
  return lease.token
}

async function lastOfTokens(node: TestNode, count: number): Promise<number> {
  for (let taken = 1; taken < count; taken++) await token(node)
  return await token(node)
}

function loseStore(): void {
  running.clear()
  store = new MemoryCoordination(clock)
}

function restore(peerId: string, backup: TokenRecord | undefined): void {
  running.delete(peerId)
  disks.set(peerId, { ...(backup as TokenRecord), isRestored: true })
}

describe('after the store has gone back', () => {
  it('a node refuses until tokens are raised, although the last holder is down', async () => {
    await start('two')
    const last = await lastOfTokens(await start('one'), 5)
    loseStore()
    const two = await start('two')
    await expect(token(two)).rejects.toMatchObject(behind)
    expect(two.fencing.problem).toContain(`had reached ${last}`)
    expect(await timed(two.leases.list())).toEqual([])
    await timed(two.fencing.raise(0, signal))
    expect(two.fencing.problem).toBeNull()
    const lease = await timed(two.leases.acquire('job'))
    expect(lease.token).toBeGreaterThan(last)
    expect(await timed(two.leases.list())).toMatchObject([{ token: lease.token }])
  })

  it('a new node learns the highest token from the others', async () => {
    await lastOfTokens(await start('one'), 5)
    loseStore()
    await start('one')
    await expect(token(await start('new'))).rejects.toMatchObject(behind)
  })

  it('the loss of a raise is noticed, too', async () => {
    await timed((await start('one')).fencing.raise(0, signal))
    loseStore()
    await expect(token(await start('one'))).rejects.toMatchObject(behind)
  })
})

describe('a restored node', () => {
  it('goes on once a member that was not restored has answered', async () => {
    const [one] = [await start('one'), await start('two')]
    const backup = disks.get('one')
    const last = await token(one)
    restore('one', backup)
    expect(await token(await start('one'))).toBeGreaterThan(last)
  })

  it.each([
    ['one', 'two'],
    ['two', 'one'],
  ])('is not confirmed by a member that was down: %s starts before %s', async (...order) => {
    const [one] = [await start('one'), await start('two')]
    running.delete('two')
    const backup = disks.get('one')
    const last = await lastOfTokens(one, 3)
    loseStore()
    restore('one', backup)
    const nodes = [await start(order[0]), await start(order[1])]
    for (const node of nodes) await expect(token(node)).rejects.toMatchObject(behind)
    await timed((nodes[0] as TestNode).fencing.raise(0, signal))
    for (const node of nodes) expect(await token(node)).toBeGreaterThan(last)
  })

  it('is confirmed neither by a restored nor by a new member, but by a raise', async () => {
    const [first] = [await start('one'), await start('two')]
    const backups = new Map(disks)
    const last = await token(first)
    loseStore()
    for (const [peerId, backup] of backups) restore(peerId, backup)
    const added = await start('new')
    const nodes = [added, await start('one'), await start('two')]
    for (const node of nodes) await expect(token(node)).rejects.toMatchObject(behind)
    await timed(added.fencing.raise(0, signal))
    for (const node of nodes) expect(await token(node)).toBeGreaterThan(last)
  })
})

describe('in normal operation', () => {
  it('a waiter is not refused because later claims got higher tokens', async () => {
    const [one, two] = [await start('one'), await start('two')]
    const first = await timed(one.leases.acquire('report'))
    const waiting = two.leases.acquire('report')
    await clock.pass(100)
    await timed(one.fencing.raise(5e12, signal))
    expect(await token(two)).toBeGreaterThan(5e12)
    expect(await timed(two.leases.list())).toMatchObject([{ token: first.token }])
    await timed(first.release())
    expect((await waiting).token).toBeGreaterThan(first.token)
  })

  it('a full disk refuses a lease only if no member stores the token', async () => {
    fullDisks.add('one')
    const one = await start('one')
    await expect(token(one)).rejects.toMatchObject({ code: 'ERR_DATA_DIR_UNUSABLE' })
    await start('two')
    const given = await token(one)
    expect(disks.get('two')?.highest).toBe(given)
  })

  it('many tokens share a message, and the last one arrives', async () => {
    const [one] = [await start('one'), await start('two')]
    messages = 0
    for (let highest = 1; highest <= 100; highest++) await one.shared.add({ highest })
    await clock.pass(1_000)
    expect([messages, disks.get('two')?.highest]).toEqual([2, 100])
  })

  it.each([null, 'text', {}, { highest: 2 ** 53, sinceWallMs: 0, isRestored: false }])(
    'the malformed record %j changes nothing',
    async (body) => {
      const { shared } = await start('one')
      expect([await shared.handleRecord(body, 'two'), shared.record.highest]).toEqual([null, 0])
    },
  )
})
