import { beforeEach, describe, expect, it } from 'vitest'
import { LeasesOfCommands } from '../../../../src/coordination/leases/held-for-command.ts'
import { Leases } from '../../../../src/coordination/leases/leases.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { MemoryCoordination } from '../../../support/memory-coordination.ts'

const request = {
  method: 'lease-hold',
  name: 'report',
  ttlMs: 30_000,
  waitMs: null,
  purpose: 'report.sh',
} as const
const never = new AbortController().signal

let clock: VirtualClock
let group: MemoryCoordination

function leasesOf(peerId: string): Leases {
  return new Leases({
    agreement: group.join(peerId),
    holder: () => ({ peerId, name: `node-${peerId}` }),
    clock,
    log: createRecordingLog(),
  })
}

beforeEach(() => {
  clock = new VirtualClock()
  group = new MemoryCoordination(clock)
})

describe('leases of commands', () => {
  it('do not report that a command waits for itself while its token is recorded', async () => {
    const recorded = Promise.withResolvers<number>()
    const leases = new Leases({
      agreement: group.join('one'),
      fencing: {
        beforeClaim: () => Promise.resolve(() => recorded.promise),
        withTokens: (listed) => {
          setImmediate(() => recorded.resolve(7))
          return Promise.resolve(listed)
        },
      },
      holder: () => ({ peerId: 'one', name: 'one' }),
      clock,
      log: createRecordingLog(),
    })
    const commands = new LeasesOfCommands(leases)
    expect((await commands.hold(request, never).next()).value).toMatchObject({ token: 7 })
    commands.stop()
  })

  it('last until their time is over when the node stops, because the command may go on', async () => {
    const leases = leasesOf('one')
    const commands = new LeasesOfCommands(leases)
    const news = commands.hold(request, never)
    expect((await news.next()).value).toMatchObject({ kind: 'held', token: expect.any(Number) })
    commands.stop()
    await leases.stop()
    expect((await news.next()).done).toBe(true)
    const other = leasesOf('two')
    await expect(other.acquire('report', { waitMs: 0 })).rejects.toMatchObject({
      code: 'ERR_LEASE_BUSY',
    })
    await clock.pass(request.ttlMs)
    await expect(other.acquire('report', { waitMs: 0 })).resolves.toMatchObject({ name: 'report' })
  })

  it('are free for others as soon as the command has ended', async () => {
    const commands = new LeasesOfCommands(leasesOf('one'))
    const { value } = await commands.hold(request, never).next()
    if (value?.kind !== 'held') throw new Error('not held')
    await commands.release('report', value.token)
    const waiting = new LeasesOfCommands(leasesOf('two')).hold(request, never)
    expect((await waiting.next()).value).toMatchObject({ kind: 'held' })
  })

  it('say who holds the lease that a command waits for', async () => {
    await leasesOf('one').acquire('report', { purpose: 'the first' })
    const waiting = new LeasesOfCommands(leasesOf('two')).hold(request, never)
    expect((await waiting.next()).value).toEqual({
      kind: 'waiting',
      holder: 'node-one',
      purpose: 'the first',
    })
  })
})
