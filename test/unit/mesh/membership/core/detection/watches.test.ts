/** The observers' watch, driven through the whole machine of one observer. */
import { beforeEach, describe, expect, it } from 'vitest'
import type { Membership } from '../../../../../../src/mesh/membership/core/membership.ts'
import type { MembershipEffect, Report } from '../../../../../../src/mesh/membership/core/types.ts'
import {
  CONNECTS_MAX,
  WATCHES_MAX,
} from '../../../../../../src/mesh/membership/core/detection/watches.ts'
import { createRandom } from '../../../../../../src/base/core/random.ts'
import {
  advance,
  claim,
  createAlive,
  isPing,
  packet,
  recordUpdate,
  reportFailed,
} from '../fixtures.ts'

/** With K = 10 all six observe each other. */
const MEMBERS = ['a', 'b', 'c', 'd', 'e', 'f']

type Answer = 'ack' | 'silence'

/** Runs the machine; the members answer pings and the subject's port behaves as scripted. */
class Bench {
  readonly machine: Membership
  readonly effects: Array<{ readonly atMs: number; readonly effect: MembershipEffect }> = []
  readonly answers = new Map<string, () => Answer>()
  port: 'open' | 'refused' | 'silent' = 'open'
  nowMs = 0

  constructor(members: readonly string[] = MEMBERS) {
    this.machine = createAlive(members)
    this.runUntil(12_000)
    this.effects.length = 0
  }

  perform(effects: readonly MembershipEffect[]): void {
    for (const effect of effects) {
      this.effects.push({ atMs: this.nowMs, effect })
      if (isPing(effect) && (this.answers.get(effect.to) ?? (() => 'ack'))() === 'ack') {
        this.perform(
          this.machine.handlePacket(
            this.nowMs,
            effect.to,
            packet({ kind: 'ack', sequence: effect.packet.probe.sequence }),
          ),
        )
      } else if (effect.kind === 'send' && effect.packet.probe?.kind === 'ping-request') {
        this.perform(
          this.machine.handlePacket(
            this.nowMs,
            effect.to,
            packet({ kind: 'nack', sequence: effect.packet.probe.sequence }),
          ),
        )
      } else if (effect.kind === 'connect') {
        this.perform(
          this.machine.handleConnect(this.nowMs, { peerId: effect.peerId, result: this.port }),
        )
      }
    }
  }

  runUntil(untilMs: number): void {
    for (
      let nextMs = this.machine.nextDeadlineMs();
      nextMs !== null && nextMs <= untilMs;
      nextMs = this.machine.nextDeadlineMs()
    ) {
      this.nowMs = nextMs
      this.perform(this.machine.handleTimeout(nextMs))
    }
    this.nowMs = untilMs
  }

  report(from: string, verdict: Report['verdict'], incarnation = 1, peerId = 'b'): void {
    this.perform(
      this.machine.handlePacket(this.nowMs, from, {
        ...packet(null),
        reports: [{ peerId, incarnation, verdict, evidence: 'refused' }],
      }),
    )
  }

  closed(peerId = 'b'): void {
    this.perform(this.machine.handleEvidence(this.nowMs, peerId, 'closed'))
  }

  reports(): Array<{ readonly to: string; readonly report: Report }> {
    return this.effects.flatMap(({ effect }) =>
      effect.kind === 'send'
        ? effect.packet.reports.map((report) => ({ to: effect.to, report }))
        : [],
    )
  }

  events(): Array<{
    readonly atMs: number
    readonly type: string
    readonly evidence: string | null
  }> {
    return this.effects.flatMap(({ atMs, effect }) =>
      effect.kind === 'event'
        ? [{ atMs, type: effect.event.type, evidence: effect.event.evidence }]
        : [],
    )
  }
}

let bench: Bench
beforeEach(() => {
  bench = new Bench()
})

describe('a watch', () => {
  it('declares a refused port with one unanswered ping dead, and reports to the other observers only', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    expect(bench.events()).toEqual([
      { atMs: 12_100, type: 'member-suspected', evidence: 'refused' },
    ])
    expect(
      bench
        .reports()
        .map(({ to }) => to)
        .sort(),
    ).toEqual(['a', 'c', 'd', 'e', 'f'])
    expect(bench.reports()[0]?.report).toEqual({
      peerId: 'b',
      incarnation: 1,
      verdict: 'dead',
      evidence: 'refused',
    })
  })

  it('does not wait for a round trip that was never measured when the host has refused', () => {
    const fresh = createAlive(MEMBERS)
    fresh.handleEvidence(0, 'b', 'closed')
    fresh.handleConnect(2, { peerId: 'b', result: 'refused' })
    const suspected = advance(fresh, 400).find(
      ({ effect }) => effect.kind === 'event' && effect.event.type === 'member-suspected',
    )
    expect(suspected?.atMs).toBe(100)
  })

  it('counts from the silence, however long before it began', () => {
    bench.perform(reportFailed(bench.machine, bench.nowMs, claim('failed', 'b', 1, 'a')))
    bench.perform(
      bench.machine.handleUpdates(bench.nowMs, { from: 'b', updates: [recordUpdate('b', 2)] }),
    )
    bench.runUntil(17_000)
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    for (const from of ['a', 'c', 'd', 'e', 'f']) bench.report(from, 'dead', 2)
    bench.runUntil(19_000)
    const failed = bench.effects.flatMap(({ atMs, effect }) =>
      effect.kind === 'event' && effect.event.type === 'member-failed' && atMs > 17_000
        ? [effect.event]
        : [],
    )
    expect(failed).toMatchObject([{ evidence: 'refused' }])
    // It was well, and watched, for 5 s before.
    expect(failed[0]?.probeMs).toBeGreaterThan(0)
    expect(failed[0]?.probeMs).toBeLessThanOrEqual((failed[0]?.atMs ?? NaN) - 17_000)
  })

  it('declares the failure when HIGH_SHARE of the live observers agree, and lists the confirmers', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    // Six observers with this one: 0.7 of six is five.
    for (const from of ['a', 'c', 'd']) bench.report(from, 'dead')
    expect(bench.machine.member('b')?.state).toBe('suspect')
    bench.report('e', 'dead')
    expect(bench.machine.member('b')?.state).toBe('failed')
    const failed = bench.effects.find(
      ({ effect }) => effect.kind === 'event' && effect.event.type === 'member-failed',
    )?.effect
    expect(failed).toMatchObject({
      event: { evidence: 'refused', suspectedBy: 'self', probeMs: 100, suspicionMs: 0 },
    })
    expect(failed?.kind === 'event' && [...failed.event.confirmedBy].sort()).toEqual([
      'a',
      'c',
      'd',
      'e',
    ])
    expect(bench.machine.counters.earlyVerdicts).toBe(1)
  })

  it('announces a verdict that another observer reached first, as its second source', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    const updates = [{ ...claim('failed', 'b', 1, 'a'), evidence: 'refused' as const }]
    bench.perform(bench.machine.handleUpdates(bench.nowMs, { from: 'a', updates }))
    const told = bench.effects.flatMap(({ effect }) =>
      effect.kind === 'send' && effect.packet.updates.some(({ kind }) => kind === 'failed')
        ? [effect.to]
        : [],
    )
    expect(told.sort()).toEqual(['a', 'c', 'd', 'e', 'f'])
  })

  it('replaces observers that have failed, so that a dead member is still declared early', () => {
    const members = Array.from({ length: 12 }, (_, index) => `m${index}`)
    bench = new Bench(['b', ...members])
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    const observers = bench.reports().map(({ to }) => to)
    expect(observers).toHaveLength(9)
    const gone = observers.slice(0, 6)
    for (const peerId of gone) bench.perform(bench.machine.removeMember(bench.nowMs, peerId))
    bench.runUntil(12_300)
    for (const from of members) if (!gone.includes(from)) bench.report(from, 'dead')
    expect(bench.machine.stateOf('b')).toBe('failed')
  })

  it.each([
    ['a few', ['a', 'c'], true],
    ['half', ['a', 'c', 'd'], false],
  ])('does not wait for observers whose connections broke, if they are %s', (_, lost, fails) => {
    const big = new Bench([...MEMBERS, 'g'])
    big.port = 'refused'
    for (const peerId of ['b', ...lost]) big.answers.set(peerId, () => 'silence')
    for (const peerId of ['b', ...lost]) big.closed(peerId)
    big.runUntil(12_099)
    for (const from of ['e', 'f', 'g']) big.report(from, 'dead')
    // Reports that come before this node's own finding count as soon as it has one.
    big.runUntil(12_100)
    expect(big.machine.stateOf('b')).toBe(fails ? 'failed' : 'suspect')
  })

  it('finds a refused port dead although this node stalls again and again', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    for (let stall = 0; stall < 2; stall++) {
      expect(bench.machine.stateOf('b')).toBe('alive')
      bench.nowMs += 2_000
      bench.perform(bench.machine.handleTimeout(bench.nowMs))
    }
    expect(bench.machine.stateOf('b')).toBe('suspect')
  })

  it('one success anywhere stops the early verdict', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    bench.report('f', 'well')
    for (const from of ['a', 'c', 'd', 'e']) bench.report(from, 'dead')
    expect(bench.machine.member('b')?.state).toBe('suspect')
  })

  it('an observer that finds the subject well says so to one that reports it dead', () => {
    bench.report('a', 'dead')
    expect(bench.reports()).toEqual([
      { to: 'a', report: { peerId: 'b', incarnation: 1, verdict: 'well', evidence: 'probe' } },
    ])
    expect(bench.machine.member('b')?.state).toBe('alive')
  })

  it('a suspicion makes the observers ping at once', () => {
    bench.perform(
      bench.machine.handleUpdates(bench.nowMs, {
        from: 'a',
        updates: [claim('suspect', 'b', 1, 'a')],
      }),
    )
    expect(bench.effects.filter(({ effect }) => isPing(effect) && effect.to === 'b')).toHaveLength(
      1,
    )
    expect(bench.effects.filter(({ effect }) => effect.kind === 'connect')).toHaveLength(1)
  })

  it('a silent process whose host accepts connections is confirmed as suspect at first', () => {
    bench.answers.set('b', () => 'silence')
    bench.perform(
      bench.machine.handleUpdates(bench.nowMs, {
        from: 'a',
        updates: [claim('suspect', 'b', 1, 'a')],
      }),
    )
    bench.runUntil(14_000)
    expect(bench.reports()).toEqual([])
    expect(bench.machine.member('b')).toMatchObject({
      state: 'suspect',
      suspectedBy: ['a', 'self'],
    })
  })

  describe('a process that hangs', () => {
    const suspectedMs = 12_000
    const suspect = (incarnation = 1): void => {
      bench.perform(
        bench.machine.handleUpdates(bench.nowMs, {
          from: 'a',
          updates: [claim('suspect', 'b', incarnation, 'a')],
        }),
      )
    }
    const reportAll = (): void => {
      for (const from of ['a', 'c', 'd', 'e']) bench.report(from, 'dead')
    }

    it('is found dead after 3.5 periods of silence, and fails when most observers agree', () => {
      bench.answers.set('b', () => 'silence')
      suspect()
      bench.runUntil(suspectedMs + 2_999)
      expect(bench.reports()).toEqual([])
      bench.runUntil(suspectedMs + 3_000)
      expect(bench.reports().map(({ report }) => report)).toEqual(
        Array(5).fill({ peerId: 'b', incarnation: 1, verdict: 'dead', evidence: 'probe' }),
      )
      expect(bench.machine.member('b')?.state).toBe('suspect')
      reportAll()
      expect(bench.events().at(-1)).toEqual({
        atMs: suspectedMs + 3_000,
        type: 'member-failed',
        evidence: 'probe',
      })
    })

    it('keeps its whole suspicion time if it was overloaded or refuted a suspicion before', () => {
      const overloaded = { cpuPercent: 99, memoryPercent: 1, inFlight: 0, drill: false }
      const signs: ReadonlyArray<() => void> = [
        () => {
          const load = { ...overloaded, overloaded: true, sequence: 1 }
          bench.perform(bench.machine.handlePacket(bench.nowMs, 'b', { ...packet(null), load }))
        },
        () => {
          suspect()
          const updates = [recordUpdate('b', 2)]
          bench.perform(bench.machine.handleUpdates(bench.nowMs, { from: 'b', updates }))
        },
      ]
      for (const [index, showSign] of signs.entries()) {
        bench = new Bench()
        showSign()
        bench.answers.set('b', () => 'silence')
        suspect(index + 1)
        bench.runUntil(suspectedMs + 3_900)
        expect(bench.reports()).toEqual([])
        expect(bench.machine.member('b')?.state).toBe('suspect')
      }
    })

    it('hears of its suspicion once a period if it answers only over its connection', () => {
      bench.answers.set('b', () => 'silence')
      suspect()
      const announcedAfter = (afterMs: number): unknown[] => {
        bench.runUntil(suspectedMs + afterMs)
        const answer = { peerId: 'b', sequence: 0, answered: true }
        return bench.machine
          .handleStreamPing(bench.nowMs, answer)
          .flatMap((effect) => (effect.kind === 'announce' ? effect.updates : []))
      }
      const again = [claim('suspect', 'b', 1, 'a')]
      expect([500, 1_100, 1_500, 2_200].map(announcedAfter)).toEqual([[], again, [], again])
      const updates = [recordUpdate('b', 2)]
      bench.perform(bench.machine.handleUpdates(bench.nowMs, { from: 'b', updates }))
      expect(announcedAfter(3_500)).toEqual([])
    })

    it('does not hang if it answers over its connection', () => {
      bench.answers.set('b', () => 'silence')
      suspect()
      bench.runUntil(suspectedMs + 2_500)
      const pings = bench.effects.flatMap(({ effect }) =>
        effect.kind === 'stream-ping' ? [effect] : [],
      )
      expect(pings).not.toEqual([])
      for (const { peerId, sequence } of pings)
        bench.perform(
          bench.machine.handleStreamPing(bench.nowMs, { peerId, sequence, answered: true }),
        )
      bench.runUntil(suspectedMs + 3_900)
      expect(bench.reports()).toEqual([])
    })
  })

  it('connects again to a port that was still open when the process died', () => {
    bench.answers.set('b', () => 'silence')
    bench.closed()
    bench.port = 'refused'
    bench.runUntil(12_200)
    expect(bench.reports().map(({ report }) => report.evidence)).toEqual(Array(5).fill('refused'))
  })

  it('asks the port of a hung process a bounded number of times', () => {
    bench.answers.set('b', () => 'silence')
    bench.closed()
    bench.runUntil(72_000)
    expect(
      bench.effects.filter(({ effect }) => effect.kind === 'connect').length,
    ).toBeLessThanOrEqual(CONNECTS_MAX)
    expect(bench.machine.member('b')?.state).toBe('failed')
  })

  it('looks again when a connection breaks during a watch', () => {
    bench.closed()
    bench.runUntil(16_000)
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(16_200)
    expect(bench.reports().map(({ report }) => report.verdict)).toEqual(Array(5).fill('dead'))
  })

  it('a silent host needs several pings', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'silent'
    bench.perform(
      bench.machine.handleUpdates(bench.nowMs, {
        from: 'a',
        updates: [claim('suspect', 'b', 1, 'a')],
      }),
    )
    bench.runUntil(12_490)
    expect(bench.reports()).toEqual([])
    bench.runUntil(13_500)
    expect(bench.reports()[0]?.report).toMatchObject({ verdict: 'dead', evidence: 'silent' })
  })

  it('a refutation voids earlier reports of death', () => {
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    bench.runUntil(12_100)
    for (const from of ['a', 'c', 'd']) bench.report(from, 'dead')
    bench.port = 'open'
    bench.perform(
      bench.machine.handleUpdates(bench.nowMs, { from: 'b', updates: [recordUpdate('b', 2)] }),
    )
    bench.answers.clear()
    bench.report('e', 'dead')
    bench.report('e', 'dead', 2)
    expect(bench.machine.member('b')?.state).toBe('alive')
  })

  it('finds a member lossy that loses far more than others, and removes it when most observers agree', () => {
    let ping = 0
    bench.answers.set('b', () => (ping++ % 5 === 0 ? 'ack' : 'silence'))
    bench.closed()
    bench.runUntil(20_500)
    expect(bench.reports().some(({ report }) => report.verdict === 'lossy')).toBe(true)
    expect(bench.machine.member('b')?.state).not.toBe('failed')
    for (const from of ['a', 'c', 'd', 'e'])
      bench.report(from, 'lossy', bench.machine.member('b')?.signed.record.incarnation)
    expect(bench.machine.member('b')?.state).toBe('failed')
    expect(bench.events().at(-1)).toMatchObject({ type: 'member-failed', evidence: 'lossy' })
  })

  it('in a network in which all lose half of their round trips only many pings call a member lossy', () => {
    const sentBefore: number[] = []
    for (let seed = 1; seed <= 20; seed++) {
      const noisy = new Bench()
      const random = createRandom(seed)
      for (const member of MEMBERS)
        noisy.answers.set(member, () => (random() < 0.5 ? 'ack' : 'silence'))
      noisy.runUntil(25_000)
      noisy.closed()
      noisy.runUntil(35_000)
      const first = noisy.effects.findIndex(
        ({ effect }) =>
          effect.kind === 'send' &&
          effect.packet.reports.some(({ verdict }) => verdict === 'lossy'),
      )
      sentBefore.push(
        first < 0
          ? Infinity
          : noisy.effects
              .slice(0, first)
              .filter(({ effect }) => isPing(effect) && effect.to === 'b').length,
      )
    }
    // One observer's own loss may look low by chance, but not that of half of them at once.
    expect(sentBefore.filter((sent) => sent < 30).length).toBeLessThanOrEqual(5)
  })

  it('ends after its pings when all is well', () => {
    bench.closed()
    bench.runUntil(40_000)
    const pings = bench.effects.filter(({ effect }) => isPing(effect) && effect.to === 'b')
    // Twelve of the watch, and four or five of the round robin in 28 periods.
    expect(pings.length).toBeGreaterThanOrEqual(12)
    expect(pings.length).toBeLessThanOrEqual(18)
    expect(bench.events()).toEqual([])
  })

  it('reports by non-observers, about unknown incarnations or about strangers change nothing', () => {
    bench.report('stranger', 'dead')
    bench.report('a', 'dead', 7)
    bench.report('a', 'dead', 1, 'nobody')
    bench.report('a', 'dead', 1, 'self')
    expect(bench.effects).toEqual([])
    expect(bench.machine.counters.updatesUnproven).toBe(4)
  })

  it('a mass crash starts at most WATCHES_MAX watches; the others wait', () => {
    const members = Array.from({ length: 24 }, (_, index) => `m${index}`)
    const large = new Bench(members)
    for (const member of members) large.answers.set(member, () => 'silence')
    large.port = 'open'
    // With 25 members not all are ours to observe: those that are not wait for their evidence to be
    // looked at.
    for (const member of members) large.closed(member)
    expect(large.machine.counters.watches).toBeLessThanOrEqual(WATCHES_MAX)
    expect(large.machine.counters.watches).toBeGreaterThan(3)
  })
})

describe('an observer in a small mesh that finds a member dead', () => {
  function findDead(): () => string[] {
    bench = new Bench(['a', 'b', 'c'])
    bench.answers.set('b', () => 'silence')
    bench.port = 'refused'
    bench.closed()
    while (bench.machine.stateOf('b') === 'alive') bench.runUntil(bench.nowMs + 10)
    return () =>
      bench.effects.flatMap(({ effect }) =>
        effect.kind === 'announce' ? effect.updates.map(({ kind }) => kind) : [],
      )
  }

  it('publishes the suspicion with the next gossip tick', () => {
    const published = findDead()
    expect(published()).toEqual([])
    bench.runUntil(bench.nowMs + 100)
    expect(published()).toEqual(['suspect'])
  })

  it('publishes only the verdict if the others agree before that tick', () => {
    const published = findDead()
    for (const observer of ['a', 'c']) bench.report(observer, 'dead')
    bench.runUntil(bench.nowMs + 1_000)
    expect(published()).toEqual(['failed'])
  })
})
