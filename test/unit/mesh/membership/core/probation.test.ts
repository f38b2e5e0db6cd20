/** A failed member's way back. */
import { describe, expect, it } from 'vitest'
import type { Membership } from '../../../../../src/mesh/membership/core/membership.ts'
import type { MembershipEffect, Update } from '../../../../../src/mesh/membership/core/types.ts'
import {
  advance,
  claim,
  createAlive,
  eventsIn,
  isPing,
  offeredBy,
  packet,
  recordUpdate,
  signed,
  reportFailed,
} from './fixtures.ts'

const MEMBERS = ['a', 'b', 'c', 'd']

function failed(machine: Membership, nowMs = 0): void {
  reportFailed(
    machine,
    nowMs,
    claim('failed', 'b', machine.member('b')?.signed.record.incarnation ?? 0, 'a'),
  )
}

function run(machine: Membership, untilMs: number): ReturnType<typeof eventsIn> {
  const answered: MembershipEffect[] = []
  const timed = advance(machine, untilMs, (effect, nowMs) => {
    if (isPing(effect)) {
      const ack = packet({ kind: 'ack', sequence: effect.packet.probe.sequence })
      answered.push(...machine.handlePacket(nowMs, effect.to, ack))
    }
    if (effect.kind === 'connect')
      machine.handleConnect(nowMs, { peerId: effect.peerId, result: 'open' })
  })
  return eventsIn([...timed.map(({ effect }) => effect), ...answered])
}

describe('coming back', () => {
  it('a failed member is taken back at once after a restart', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    expect(
      eventsIn(
        machine.handleUpdates(9000, {
          from: 'b',
          updates: [recordUpdate('b', 2, { datagramEpoch: 7 })],
        }),
      ),
    ).toMatchObject([{ type: 'member-joined' }])
  })

  it('a change of the record during the probation is reported, and a mere appeal is not', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    const hear = (update: Update) =>
      eventsIn(machine.handleUpdates(9000, { from: 'b', updates: [update] }))
    hear(recordUpdate('b', 2))
    expect(hear(recordUpdate('b', 3))).toEqual([])
    expect(hear(recordUpdate('b', 4, { rack: 'other' }))).toMatchObject([
      { type: 'member-returning', record: { rack: 'other' } },
    ])
  })

  it('a failed member is taken back without a restart after a probation that grows with its absence', () => {
    const waitedMs = (awayMs: number): number => {
      const machine = createAlive(MEMBERS)
      failed(machine)
      expect(
        eventsIn(machine.handleUpdates(awayMs, { from: 'b', updates: [recordUpdate('b', 2)] })),
      ).toMatchObject([{ type: 'member-returning' }])
      expect(machine.member('b')).toMatchObject({ state: 'failed' })
      expect(machine.member('b')?.probationUntilMs).toBeGreaterThan(awayMs)
      const joined = run(machine, awayMs + 1_000_000).find(
        (event) => event.type === 'member-joined',
      )
      expect(machine.member('b')).toMatchObject({ state: 'alive', probationUntilMs: null })
      return (joined?.atMs ?? NaN) - awayMs
    }
    expect(waitedMs(17_000)).toBeGreaterThanOrEqual(34_000)
    expect(waitedMs(100)).toBeLessThan(waitedMs(17_000))
  })

  it('a failed member is taken back at once after a partition', () => {
    const machine = createAlive(MEMBERS)
    machine.handlePartition(0, true)
    failed(machine, 1)
    machine.handlePartition(50_000, false)
    expect(
      eventsIn(machine.handleUpdates(50_001, { from: 'b', updates: [recordUpdate('b', 2)] })),
    ).toMatchObject([{ type: 'member-joined' }])
  })

  it('a failed member is taken back at once if the partition was found shortly after the failure', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.handlePartition(5000, true)
    expect(
      eventsIn(machine.handleUpdates(50_001, { from: 'b', updates: [recordUpdate('b', 2)] })),
    ).toMatchObject([{ type: 'member-joined' }])
  })

  it('a member on probation is watched; a verdict on its new incarnation puts it out again, and it starts over', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    const effects = machine.handleUpdates(20_000, { from: 'b', updates: [recordUpdate('b', 2)] })
    expect(effects.some((effect) => isPing(effect) && effect.to === 'b')).toBe(true)
    expect(eventsIn(reportFailed(machine, 30_000, claim('failed', 'b', 2, 'c')))).toMatchObject([
      { type: 'member-failed' },
    ])
    expect(machine.member('b')).toMatchObject({ state: 'failed', probationUntilMs: null })
    expect(run(machine, 200_000).filter((event) => event.type === 'member-joined')).toEqual([])
    expect(
      eventsIn(machine.handleUpdates(200_001, { from: 'b', updates: [recordUpdate('b', 3)] })),
    ).toMatchObject([{ type: 'member-returning' }])
  })

  it('a member that is silent at the end of its probation fails, even if no verdict arrives', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.handleUpdates(1, { from: 'b', updates: [recordUpdate('b', 2)] })
    run(machine, 29_000)
    const effects = advance(machine, 90_000, (effect, nowMs) => {
      if (isPing(effect) && effect.to !== 'b')
        machine.handlePacket(
          nowMs,
          effect.to,
          packet({ kind: 'ack', sequence: effect.packet.probe.sequence }),
        )
    })
    expect(eventsIn(effects.map(({ effect }) => effect))).toMatchObject([
      { type: 'member-failed', reason: 'it stopped answering during its probation' },
    ])
    expect(machine.member('b')).toMatchObject({ probationUntilMs: null, mayHang: true })
  })

  it('a suspicion does not change a member on probation', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.handleUpdates(20_000, { from: 'b', updates: [recordUpdate('b', 2)] })
    expect(
      eventsIn(
        machine.handleUpdates(20_001, { from: 'c', updates: [claim('suspect', 'b', 2, 'c')] }),
      ),
    ).toEqual([])
    expect(machine.member('b')).toMatchObject({ state: 'failed' })
    expect(machine.member('b')?.probationUntilMs).not.toBeNull()
  })

  it('is reported to newcomers as alive', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.handleUpdates(20_000, { from: 'b', updates: [recordUpdate('b', 2)] })
    expect(offeredBy(machine).find((entry) => entry.signed.record.peerId === 'b')).toMatchObject({
      state: 'alive',
    })
  })

  it('accusations by a failed member are ignored', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    expect(
      eventsIn(machine.handleUpdates(1, { from: 'b', updates: [claim('suspect', 'c', 1, 'b')] })),
    ).toEqual([])
    expect(machine.member('c')?.state).toBe('alive')
  })
})

describe('a verdict sent by a single member', () => {
  const lone = { ...claim('failed', 'b', 1, 'a'), confirmedBy: [] } as Update

  it('on probes that nobody confirmed is an accusation to others', () => {
    const machine = createAlive(MEMBERS)
    expect(eventsIn(machine.handleUpdates(1, { from: 'a', updates: [lone] }))).toMatchObject([
      { type: 'member-suspected', from: 'a' },
    ])
    expect(machine.member('b')?.state).toBe('suspect')
  })

  it('of a host that refuses counts once another says the same', () => {
    const machine = createAlive(MEMBERS)
    reportFailed(machine, 1, { ...lone, evidence: 'refused' } as ReturnType<typeof claim>)
    expect(machine.member('b')?.state).toBe('failed')
  })
})

describe('a verdict sent by one member, whatever names it lists', () => {
  it('counts as a suspicion however often it is repeated, and starts a probe', () => {
    const machine = createAlive(MEMBERS)
    for (let nowMs = 1; nowMs < 200; nowMs++)
      machine.handleUpdates(nowMs, {
        from: 'a',
        updates: [claim('failed', 'b', 1, 'x'), claim('failed', 'b', 1, 'c')],
      })
    expect(machine.member('b')?.state).toBe('suspect')
    const acks = (effect: MembershipEffect, nowMs: number): void => {
      if (isPing(effect))
        machine.handlePacket(
          nowMs,
          effect.to,
          packet({ kind: 'ack', sequence: effect.packet.probe.sequence }),
        )
    }
    expect(
      advance(machine, 1500, acks).some(({ effect }) => isPing(effect) && effect.to === 'b'),
    ).toBe(true)
    machine.handleUpdates(1501, { from: 'b', updates: [recordUpdate('b', 2)] })
    machine.handleUpdates(1502, { from: 'c', updates: [claim('failed', 'b', 1, 'c')] })
    expect(machine.member('b')).toMatchObject({ state: 'alive', probationUntilMs: null })
  })

  it('counts when this node has found the member dead itself', () => {
    const machine = createAlive(MEMBERS)
    machine.handleUpdates(1, {
      from: 'a',
      updates: [claim('suspect', 'b', 1, 'self'), claim('failed', 'b', 1, 'a')],
    })
    machine.handleUpdates(2, { from: 'a', updates: [claim('suspect', 'b', 1, 'self')] })
    expect(machine.member('b')).toMatchObject({ state: 'suspect', suspectedBy: ['a'] })
    machine.handleConnect(3, { peerId: 'b', result: 'refused' })
    const failed = advance(machine, 300).find(
      ({ effect }) => effect.kind === 'event' && effect.event.type === 'member-failed',
    )
    expect(failed?.effect).toMatchObject({
      event: { from: 'a', confirmedBy: ['witness1', 'witness2'] },
    })
  })

  it('is not confirmed by an unanswered probe, nor by a failed or unknown member', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.handleUpdates(1, { from: 'a', updates: [claim('failed', 'd', 1, 'a')] })
    for (const from of ['b', 'stranger'])
      machine.handleUpdates(2, { from, updates: [claim('failed', 'd', 1, from)] })
    machine.handleConnect(3, { peerId: 'd', result: 'open' })
    advance(machine, 3900, (effect, nowMs) => {
      if (isPing(effect) && effect.to !== 'd')
        machine.handlePacket(
          nowMs,
          effect.to,
          packet({ kind: 'ack', sequence: effect.packet.probe.sequence }),
        )
    })
    expect(machine.member('d')?.state).toBe('suspect')
  })
})

describe('removal by an operator', () => {
  it('removes a failed member everywhere', () => {
    const machine = createAlive(MEMBERS)
    failed(machine)
    machine.removeMember(10, 'b')
    expect(advance(machine, 110).map(({ effect }) => effect)).toContainEqual({
      kind: 'announce',
      updates: [claim('removed', 'b', 1, 'self')],
    })
    expect(machine.member('b')).toMatchObject({ state: 'left', removedBy: 'self' })
    const other = createAlive(['self', 'b', 'c'], {}, { record: signed('other', 5).record })
    expect(
      eventsIn(
        other.handleUpdates(11, { from: 'self', updates: [claim('removed', 'b', 1, 'self')] }),
      ),
    ).toEqual([])
    failed(other, 11)
    expect(
      eventsIn(
        other.handleUpdates(11, { from: 'self', updates: [claim('removed', 'b', 1, 'self')] }),
      ),
    ).toMatchObject([{ type: 'member-left', evidence: 'operator' }])
    expect(other.member('b')).toMatchObject({ state: 'left', removedBy: 'self' })
    expect(machine.removeMember(12, 'b')).toEqual([])
  })

  it('a living member refutes its removal and returns', () => {
    const victim = createAlive(['a'])
    victim.handleUpdates(1, { from: 'a', updates: [claim('removed', 'self', 100, 'a')] })
    expect(victim.self.record.incarnation).toBe(101)
    const machine = createAlive(MEMBERS)
    machine.removeMember(1, 'b')
    expect(
      eventsIn(machine.handleUpdates(2, { from: 'b', updates: [recordUpdate('b', 2)] })),
    ).toMatchObject([{ type: 'member-joined' }])
  })

  it('a removal also spreads by table syncs', () => {
    const machine = createAlive(MEMBERS)
    machine.removeMember(1, 'b')
    const entry = offeredBy(machine).find((one) => one.signed.record.peerId === 'b')
    expect(entry).toMatchObject({ state: 'left', leave: null })
    const other = createAlive(['self', 'b', 'c'], {}, { record: signed('other', 5).record })
    failed(other, 1)
    other.handleSync(2, { from: 'self', entries: entry === undefined ? [] : [entry] })
    expect(other.member('b')).toMatchObject({ state: 'left', removedBy: 'self' })
  })
})
