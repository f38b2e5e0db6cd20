import { describe, expect, it, vi } from 'vitest'
import { FreshReads } from '../../../../src/databases/copies/fresh-reads.ts'
import { permitAtPrimary } from '../../../../src/databases/copies/exemptions.ts'
import { assertPermit, type Demand } from '../../../../src/databases/copies/gate.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { NO_OUTAGE } from '../../../support/databases.ts'

function setUp() {
  const clock = new VirtualClock()
  const state = { committed: '7/1/0/50', isLevel: true, ageMs: 100 as number | null }
  const replica = {
    ...{
      engineKind: 'postgres',
      isPrimary: false,
      hasPositions: true,
      lagMs: 0,
      stalenessMs: null,
    },
    reaches: vi.fn(() => Promise.resolve(state.isLevel)),
    measureStaleness: vi.fn(() => Promise.resolve(state.ageMs)),
    answersInTime: () => Promise.resolve(true),
  }
  const reads = new FreshReads({
    ...{ clock, self: { peerId: 'self' }, local: () => null, isPrimaryUp: () => true },
    outage: NO_OUTAGE,
    primary: () => ({ system: '7', timeline: 1 }) as never,
    askCommitted: (finish) => void Promise.resolve(state.committed).then(finish),
    copies: { isReplicated: true, listed: [], copyAt: () => replica as never },
  })
  const { gate } = reads
  const demand = (asked: Partial<Demand>) =>
    gate.standing({
      peerId: 'replica',
      level: 'eventual',
      maxStalenessMs: null,
      after: '',
      ...asked,
    })
  const soon = (asked: Partial<Demand>) =>
    new Promise<ReturnType<typeof gate.atOnce>>((resolve) =>
      gate.soon(demand(asked), null, resolve),
    )
  return { clock, state, replica, reads, gate, demand, soon }
}

describe('a permit', () => {
  it('names its copy, and the position and age that were checked', async () => {
    const permit = await setUp().soon({ level: 'latest', maxStalenessMs: 500, after: '7/1/0/60' })
    expect(permit?.basis).toMatchObject({ required: '7/1/0/50', ageMs: 100 })
    expect(permit?.position).toBe('7/1/0/60')
    assertPermit(permit, 'replica')
    for (const wrong of [null, permitAtPrimary('other', true)])
      expect(() => assertPermit(wrong, 'replica')).toThrow('without a permit')
  })

  it("for an age rests on the copy's own answer, which grows older", async () => {
    const { clock, state, replica, gate, demand, soon } = setUp()
    const limit = { maxStalenessMs: 500 }
    expect(gate.atOnce(demand(limit))).toBeNull()
    await Promise.all([soon(limit), soon(limit)])
    await clock.pass(400)
    expect(gate.atOnce(demand(limit))).not.toBeNull()
    expect(replica.measureStaleness).toHaveBeenCalledOnce()
    await clock.pass(1)
    expect(gate.atOnce(demand(limit))).toBeNull()
    for (state.ageMs of [501, null]) expect(await soon(limit)).toBeNull()
  })

  it('rests on nothing that was proved in an earlier life of the primary', async () => {
    const { state, reads, gate, demand, soon } = setUp()
    const carried = { after: '7/1/0/40' }
    const last = await soon(carried)
    expect(await soon({ level: 'strong' })).not.toBeNull()
    state.isLevel = false
    expect(gate.atOnce(demand(carried), last)).not.toBeNull()
    reads.handleEpoch()
    expect(gate.atOnce(demand(carried), last)).toBeNull()
    expect(await soon({ level: 'strong' })).toBeNull()
  })

  it('does not require the end of a log that a crash has cut off', async () => {
    const { clock, state, reads } = setUp()
    reads.positions.handleWritten()
    await clock.pass(10)
    state.committed = '7/1/0/30'
    reads.handleEpoch()
    await clock.pass(10)
    expect(reads.knownRequiredAt('replica', 'node')).toBe('7/1/0/30')
  })
})
