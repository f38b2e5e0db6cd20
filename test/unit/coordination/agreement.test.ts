import { beforeEach, describe, expect, it } from 'vitest'
import { Agreement } from '../../../src/coordination/agreement.ts'
import { settle, VirtualClock } from '../../support/clock.ts'
import { createRecordingLog } from '../../support/log.ts'
import { MemoryCoordination } from '../../support/memory-coordination.ts'

const never = new AbortController().signal

let clock: VirtualClock
beforeEach(() => {
  clock = new VirtualClock()
})

function createAgreement(hasPeers: boolean): Agreement {
  return new Agreement({ clock, log: createRecordingLog(), hasPeers: () => hasPeers })
}

describe('the agreement of a node', () => {
  it('waits after the start for news of the group', async () => {
    const agreement = createAgreement(true)
    const leases = agreement.leases(never)
    await clock.pass(1_000)
    agreement.use(new MemoryCoordination(clock).join('one'))
    expect(await leases).toEqual([])
  })

  it('fails after a moment in a mesh without a group, and at once from then on', async () => {
    const agreement = createAgreement(true)
    const leases = agreement.leases(never).catch((error: unknown) => error)
    await clock.pass(3_000)
    const error = { code: 'ERR_NO_COORDINATION', message: 'this mesh has no coordination group' }
    expect(await leases).toMatchObject(error)
    await expect(agreement.leases(never)).rejects.toMatchObject(error)
  })

  it('expects no news from a node that is alone, or for a caller that gives up', async () => {
    await expect(createAgreement(false).leases(never)).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
    })
    const caller = new AbortController()
    const leases = createAgreement(true)
      .leases(caller.signal)
      .catch((error: Error) => error.message)
    await settle()
    caller.abort(new Error('not needed'))
    expect(await leases).toBe('not needed')
  })

  it('has not heard of a group yet when the time of the caller is over', async () => {
    const error = {
      code: 'ERR_NO_COORDINATION',
      message: expect.stringContaining('has not heard of a coordination group yet') as string,
    }
    const caller = new AbortController()
    const leases = createAgreement(true)
      .leases(caller.signal)
      .catch((error: unknown) => error)
    await settle()
    caller.abort(new DOMException('too late', 'TimeoutError'))
    expect(await leases).toMatchObject(error)
    await expect(createAgreement(true).leases(caller.signal)).rejects.toMatchObject(error)
  })
})
