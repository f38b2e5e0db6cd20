import { describe, expect, it } from 'vitest'
import { sessionKeyOf } from '../../../../src/queries/routing/core/affinity.ts'
import { parseFeedbackOptions } from '../../../../src/queries/routing/core/feedback/options.ts'
import { parseOutlierOptions } from '../../../../src/queries/routing/core/feedback/outliers.ts'
import { createRandom } from '../../../../src/base/core/random.ts'
import {
  PeerExperience,
  type PeerExperienceDeps,
} from '../../../../src/queries/routing/experience.ts'
import type { RoutingEventView } from '../../../../src/queries/routing/views.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

function setUp(
  peers: readonly string[] = ['a', 'b', 'c', 'd'],
  options: PeerExperienceDeps['options'] = {},
) {
  const clock = new VirtualClock()
  const events: RoutingEventView[] = []
  const pinged: string[] = []
  const experience = new PeerExperience({
    nameOf: (peerId) => `node ${peerId}`,
    publish: (event) => {
      events.push(event)
    },
    clock,
    random: createRandom(1),
    log: silentLog,
    options,
    inFlightAt: () => 3,
    roundTripMs: () => 2,
    ping: (peerId) => {
      pinged.push(peerId)
      return peerId === 'd' ? Promise.reject(new Error('no answer')) : Promise.resolve(2)
    },
  })
  for (const peerId of peers) experience.handleServing(peerId, ['db'], true)
  const query = (
    peerId: string,
    outcome: 'answered' | 'broken' | 'refused',
    firstRowMs = 5,
  ): void => {
    experience.handleDispatch(peerId)
    experience.handleOutcome(peerId, { database: 'db', outcome, firstRowMs })
  }
  return { clock, events, pinged, experience, query }
}

describe('feedback about peers', () => {
  it('is null for unknown peers, and a slow start for new ones', () => {
    const { clock, experience } = setUp(['a'])
    expect(experience.feedback('stranger')).toBeNull()
    expect(experience.feedback('a')).toMatchObject({ ejectedForMs: 0 })
    expect(experience.feedback('a')?.warmth).toBeLessThan(0.2)
    clock.advance(60_000)
    expect(experience.feedback('a')?.warmth).toBe(1)
  })

  it('follows the options of outliers, feedback and affinity', () => {
    const { experience, query } = setUp(undefined, {
      outliers: parseOutlierOptions({ consecutiveFailures: 2, baseEjectionMs: 7_000 }),
      feedback: parseFeedbackOptions({ warmthMin: 0.75 }),
      affinity: { timeoutMs: 5_000, keysMax: 3 },
    })
    expect([experience.feedback('a')?.warmth, experience.affinity.options.keysMax]).toEqual([
      0.75, 3,
    ])
    query('a', 'broken')
    expect(experience.feedback('a')?.ejectedForMs).toBe(0)
    query('a', 'broken')
    expect(experience.feedback('a')?.ejectedForMs).toBe(7_000)
  })

  it('ejects a peer after consecutive failures, frees its sessions, and readmits it', () => {
    const { clock, events, experience, query } = setUp()
    experience.affinity.bind(0, sessionKeyOf('s'), 'a')
    for (let broken = 0; broken < 5; broken++) query('a', 'broken')
    expect(events).toMatchObject([
      {
        type: 'peer-ejected',
        peerId: 'a',
        reason: 'node a gets no queries from here for 30s: 5 queries in a row failed',
      },
    ])
    expect(experience.feedback('a')?.ejectedForMs).toBe(30_000)
    expect(experience.affinity.peerOf(0, sessionKeyOf('s'))).toBeNull()
    clock.advance(30_000)
    expect(events).toMatchObject([
      {},
      { type: 'peer-returned', peerId: 'a', reason: 'node a gets queries again, few at first' },
    ])
    expect(experience.feedback('a')).toMatchObject({ ejectedForMs: 0 })
  })

  it('counts a response as a probe, without the network time', () => {
    const { experience, query } = setUp()
    query('a', 'answered', 12)
    expect(experience.feedback('a')?.probe).toMatchObject({ inFlight: 3, latencyMs: 10 })
    query('b', 'refused')
    expect(experience.feedback('b')?.probe).toBeNull()
  })

  it('probes each candidate once at a time, and gives up on those that do not respond', async () => {
    const { clock, pinged, experience } = setUp()
    const candidates = ['a', 'b', 'c', 'd'].map((peerId) => ({ peerId }))
    for (let query = 0; query < 20; query++) {
      experience.requestProbes(candidates)
      await settle(3)
    }
    expect(new Set(pinged)).toEqual(new Set(['a', 'b', 'c', 'd']))
    expect(experience.feedback('a')?.probe).toMatchObject({ inFlight: 3 })
    expect(experience.feedback('d')?.probe).toBeNull()
    expect(experience.counters['probesLost']).toBeGreaterThan(0)
    experience.stop()
    expect(clock.pending).toBe(0)
  })

  it('does not count a refusal as a failure', () => {
    const { events, query } = setUp()
    for (let refused = 0; refused < 50; refused++) query('a', 'refused')
    expect(events).toEqual([])
  })

  it('forgets members that are gone, and does nothing once stopped', () => {
    const { clock, experience, query } = setUp()
    for (let broken = 0; broken < 5; broken++) query('a', 'broken')
    experience.handleGone('a')
    expect(experience.feedback('a')).toBeNull()
    experience.stop()
    expect(clock.pending).toBe(0)
  })
})
