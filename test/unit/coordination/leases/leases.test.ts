import { beforeEach, describe, expect, it } from 'vitest'
import { Leases } from '../../../../src/coordination/leases/leases.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'
import { pause } from '../../../../src/base/time/clock.ts'
import type { Coordination } from '../../../../src/coordination/coordination.ts'

let clock: VirtualClock
let group: MemoryCoordination
let events: string[]

function leasesOf(peerId: string, agreement: Coordination = group.join(peerId)): Leases {
  return new Leases({
    agreement,
    holder: () => ({ peerId, name: `node-${peerId}` }),
    clock,
    log: createRecordingLog(),
    onLease: (type, name) => events.push(`${type} ${name} ${peerId}`),
  })
}

/** Settles only when the caller gives up, like a request to voters without a leader. */
async function unanswered(signal: AbortSignal): Promise<never> {
  return await new Promise((_, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason as Error))
  })
}

beforeEach(() => {
  clock = new VirtualClock()
  group = new MemoryCoordination(clock)
  events = []
})

describe('leases of a node', () => {
  it('are held one after the other, with rising tokens', async () => {
    const one = leasesOf('one')
    const first = await one.acquire('report')
    const waiting = leasesOf('two').acquire('report')
    await clock.pass(60_000)
    expect(first.signal.aborted).toBe(false)
    expect(one.counters()).toEqual({ leasesHeld: 1, leasesAcquired: 1, leasesLost: 0 })
    await first.release()
    await clock.pass(100)
    expect((await waiting).token).toBeGreaterThan(first.token)
    expect(events).toEqual(['lease-acquired report one', 'lease-acquired report two'])
  })

  it('end for their holder before another node can have them', async () => {
    const first = await leasesOf('one').acquire('report', { ttlMs: 5_000 })
    group.setQuorum(false)
    await clock.pass(4_000)
    expect(first.signal.aborted).toBe(false)
    expect(first.remainingMs()).toBeLessThan(5_000)
    await clock.pass(4_999)
    expect(first.signal.reason).toMatchObject({ code: 'ERR_LEASE_LOST' })
    expect(first.remainingMs()).toBe(0)
    expect(events.at(-1)).toBe('lease-lost report one')
  })

  it('are waited for as long as the caller likes', async () => {
    await leasesOf('one').acquire('report')
    const two = leasesOf('two')
    await expect(two.acquire('report', { waitMs: 0 })).rejects.toMatchObject({
      code: 'ERR_LEASE_BUSY',
    })
    const waiting = two.acquire('report', { waitMs: 2_000 }).catch((error: unknown) => error)
    await clock.pass(2_100)
    expect(await waiting).toMatchObject({
      code: 'ERR_LEASE_BUSY',
      message: 'the lease report did not become free within 2s',
    })
    const stopped = new AbortController()
    const cancelled = two
      .acquire('report', { signal: stopped.signal })
      .catch((error: Error) => error)
    await settle()
    stopped.abort(new Error('not needed'))
    expect(await cancelled).toMatchObject({ message: 'not needed' })
    expect((await two.list())[0]?.waiting).toEqual([])
  })

  it('are waited for at least until the first answer', async () => {
    await leasesOf('one').acquire('report')
    const agreement = group.join('two')
    const far = leasesOf('two', {
      ...agreement,
      claim: async (claim, signal) => {
        await pause(clock, 50, signal)
        signal.throwIfAborted()
        return await agreement.claim(claim, signal)
      },
    })
    const waits = ['report', 'free'].map((name) =>
      far.acquire(name, { waitMs: 10 }).catch((error: unknown) => error),
    )
    await clock.pass(60)
    expect(await Promise.all(waits)).toMatchObject([{ code: 'ERR_LEASE_BUSY' }, { name: 'free' }])
  })

  it('are not called busy while no quorum can tell who holds them', async () => {
    const agreement = group.join('two')
    const claim = async (_: unknown, signal: AbortSignal) => await unanswered(signal)
    const alone = leasesOf('two', { ...agreement, claim })
    const free = alone.acquire('free', { waitMs: 2_000 }).catch((error: unknown) => error)
    await clock.pass(2_000)
    expect(await free).toMatchObject({ code: 'ERR_NO_COORDINATION' })

    await leasesOf('one').acquire('report')
    const renew = async (_: unknown, signal: AbortSignal) => await unanswered(signal)
    const inLine = leasesOf('two', { ...agreement, renew })
    const waits = [3_000, 6_000].map((waitMs) =>
      inLine.acquire('report', { waitMs }).catch((error: unknown) => error),
    )
    await clock.pass(6_000)
    expect(await Promise.all(waits)).toMatchObject([
      { code: 'ERR_LEASE_BUSY' },
      { code: 'ERR_NO_COORDINATION' },
    ])
  })

  it.each([
    ['an empty name', '', {}],
    ['a line break', 'a\nb', {}],
    ['a lease that ends at once', 'a', { ttlMs: 5 }],
    ['a wait without an end', 'a', { waitMs: Infinity }],
  ])('refuse %s', async (_what, name, options) => {
    await expect(leasesOf('one').acquire(name, options)).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
    })
  })

  it('refuse a misspelt option, which would leave the default in force', async () => {
    await expect(leasesOf('one').acquire('a', { ttl: 60_000 } as never)).rejects.toMatchObject({
      code: 'ERR_OPTION_UNKNOWN',
      message: 'ttl is not an option of a lease',
    })
  })

  it('are free for others at once when their node stops', async () => {
    const one = leasesOf('one')
    const first = await one.acquire('report', { ttlMs: 3_600_000 })
    const stopped = one.stop()
    expect(first.signal.aborted).toBe(true)
    await expect(one.acquire('report')).rejects.toMatchObject({ code: 'ERR_NODE_STOPPED' })
    await stopped
    await expect(leasesOf('two').acquire('report', { waitMs: 0 })).resolves.toMatchObject({
      name: 'report',
    })
  })
})
