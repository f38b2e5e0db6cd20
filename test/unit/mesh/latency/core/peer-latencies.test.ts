import { describe, expect, it } from 'vitest'
import { PeerLatencies } from '../../../../../src/mesh/latency/core/peer-latencies.ts'
import type { LatencyOptions } from '../../../../../src/mesh/latency/core/options.ts'
import { createRandom } from '../../../../../src/base/core/random.ts'

function create(options: Partial<LatencyOptions> = {}, random = createRandom(7)): PeerLatencies {
  return new PeerLatencies(options, random)
}

/**
 * Runs the machine to `untilMs`, answering each ping as `answer` says, and returns when each peer
 * was pinged.
 */
function run(
  latencies: PeerLatencies,
  untilMs: number,
  answer: (peerId: string, atMs: number) => number | 'lost' | 'never',
): Array<{ atMs: number; peerId: string }> {
  const pings: Array<{ atMs: number; peerId: string }> = []
  const reports: Array<{ atMs: number; peerId: string; rttMs: number | null }> = []
  const started = (atMs: number, effects: ReadonlyArray<{ readonly peerId: string }>): void => {
    for (const { peerId } of effects) {
      pings.push({ atMs, peerId })
      const outcome = answer(peerId, atMs)
      if (outcome === 'lost')
        reports.push({ atMs: atMs + latencies.options.pingTimeoutMs, peerId, rttMs: null })
      else if (outcome !== 'never') reports.push({ atMs: atMs + outcome, peerId, rttMs: outcome })
    }
  }
  for (;;) {
    reports.sort((a, b) => a.atMs - b.atMs)
    const dueMs = latencies.nextDeadlineMs() ?? Infinity
    const report = reports[0]
    if (Math.min(dueMs, report?.atMs ?? Infinity) > untilMs) return pings
    if (report !== undefined && report.atMs <= dueMs) {
      reports.shift()
      started(
        report.atMs,
        report.rttMs === null
          ? latencies.handleLost(report.atMs, report.peerId, 'ping')
          : latencies.handleRtt(report.atMs, report.peerId, report.rttMs, 'ping'),
      )
    } else started(dueMs, latencies.handleTimeout(dueMs))
  }
}

describe('rounds', () => {
  it('pings a newcomer within a quarter of a second, then each interval', () => {
    const latencies = create({ firstAnswers: 1 })
    latencies.addPeer(0, 'a')
    const times = run(latencies, 100_000, () => 1).map(({ atMs }) => atMs)
    expect(times[0]).toBeLessThanOrEqual(250)
    expect(times).toHaveLength(4)
    times.slice(1).forEach((atMs, index) => {
      const gapMs = atMs - (times[index] as number)
      expect(gapMs).toBeGreaterThanOrEqual(27_000)
      expect(gapMs).toBeLessThanOrEqual(33_002)
    })
    expect(latencies.summary('a')).toMatchObject({
      currentMs: 1,
      samples: 4,
      consecutiveFailures: 0,
    })
  })

  it('pings a newcomer each second until it has answered a few times', () => {
    const latencies = create()
    latencies.addPeer(0, 'a')
    const times = run(latencies, 20_000, (_, atMs) => (atMs < 300 ? 200 : 1)).map(
      ({ atMs }) => atMs,
    )
    expect(times).toHaveLength(4)
    expect(times.at(-1)).toBeLessThan(4_000)
    // The first one was slow.
    expect(latencies.summary('a')?.smoothedMs).toBeCloseTo(203 / 4)
  })

  it('spreads the first pings of many that join at once', () => {
    const latencies = create({ firstAnswers: 1 })
    for (let i = 0; i < 20; i++) latencies.addPeer(0, `peer${i}`)
    const times = run(latencies, 1000, () => 1).map(({ atMs }) => atMs)
    expect(new Set(times).size).toBe(20)
  })

  it('pings settled peers one after the other, and each once an interval', () => {
    const latencies = create({ firstAnswers: 1 })
    for (let i = 0; i < 20; i++) latencies.addPeer(0, `peer${i}`, i * 200)
    const pings = run(latencies, 375_000, () => 1).filter(({ atMs }) => atMs > 75_000)
    const gapsMs = pings.slice(1).map(({ atMs }, index) => atMs - (pings[index]?.atMs ?? 0))
    expect(pings).toHaveLength(10 * 20)
    expect(gapsMs.filter((gapMs) => gapMs > 1.001)).toHaveLength(9)
  })

  it('gives nodes that meet at the same moment rounds at different times', () => {
    const seconds = Array.from({ length: 30 }, (_, seed) => {
      const latencies = create({}, createRandom(seed + 1))
      for (let i = 0; i < 10; i++) latencies.addPeer(0, `peer${i}`)
      return Math.floor((run(latencies, 120_000, () => 1).at(-1)?.atMs ?? 0) / 1_000)
    })
    expect(new Set(seconds).size).toBeGreaterThan(12)
  })

  it('lets no silent peer hold up a round', () => {
    const latencies = create({ firstAnswers: 1 })
    for (let i = 0; i < 20; i++) latencies.addPeer(0, `peer${i}`)
    run(latencies, 1_000, () => 1)
    const pings = run(latencies, 34_000, (peerId) => (peerId === 'peer0' ? 1 : 'lost'))
    expect(new Set(pings.map(({ peerId }) => peerId)).size).toBe(20)
  })

  it('pings each peer at least once an interval while it joins the rounds', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const latencies = create({}, createRandom(seed))
      for (let i = 0; i < 10; i++) latencies.addPeer(0, `peer${i}`, i * 3_000)
      const lastMs = new Map<string, number>()
      for (const { peerId, atMs } of run(latencies, 150_000, () => 1)) {
        expect(atMs - (lastMs.get(peerId) ?? atMs)).toBeLessThanOrEqual(33_002)
        lastMs.set(peerId, atMs)
      }
    }
  })

  it('repeats a failed ping after a growing pause that starts at one second', () => {
    const latencies = create({ pingTimeoutMs: 500 })
    latencies.addPeer(0, 'a')
    const times = run(latencies, 120_000, () => 'lost').map(({ atMs }) => atMs)
    expect(times[2]).toBeLessThan(5_000)
    const pausesMs = times.slice(1).map((atMs, index) => atMs - (times[index] as number) - 500)
    pausesMs.forEach((pauseMs, index) => {
      const expectedMs = Math.min(30_000, 1000 * 2 ** index)
      expect(pauseMs / expectedMs).toBeGreaterThanOrEqual(0.89)
      expect(pauseMs / expectedMs).toBeLessThanOrEqual(1.11)
    })
    expect(latencies.summary('a')?.consecutiveFailures).toBe(times.length)
  })

  it('returns to the interval once a ping is answered', () => {
    const latencies = create({ pingTimeoutMs: 500, firstAnswers: 1 })
    latencies.addPeer(0, 'a')
    const pings = run(latencies, 60_000, (_, atMs) => (atMs < 5_000 ? 'lost' : 2))
    const healed = pings.findIndex(({ atMs }) => atMs >= 5_000)
    expect((pings[healed + 1]?.atMs ?? 0) - (pings[healed]?.atMs ?? 0)).toBeGreaterThan(26_000)
    expect(latencies.summary('a')?.consecutiveFailures).toBe(0)
  })

  it('counts a loss itself when the driver never reports', () => {
    const latencies = create({ pingTimeoutMs: 500 })
    latencies.addPeer(0, 'a')
    run(latencies, 2_000, () => 'never')
    expect(latencies.summary('a')).toMatchObject({ consecutiveFailures: 1, samples: 0 })
    expect(latencies.pinging).toBe(0)
  })

  it('pings a bounded number of peers at a time, in order', () => {
    const latencies = create({ concurrentPingsMax: 3, firstPingDelayMsMax: 0 })
    const first = Array.from({ length: 10 }, (_, i) => latencies.addPeer(0, `peer${i}`)).flat()
    expect(first).toHaveLength(3)
    expect(latencies.pinging).toBe(3)
    const second = latencies.handleRtt(10, 'peer0', 10, 'ping')
    expect(second).toEqual([{ kind: 'ping', peerId: 'peer3' }])
    expect(latencies.removePeer(11, 'peer1')).toEqual([{ kind: 'ping', peerId: 'peer4' }])
    latencies.removePeer(12, 'peer5')
    expect(latencies.handleLost(13, 'peer2', 'ping')).toEqual([{ kind: 'ping', peerId: 'peer6' }])
  })
})

describe('datagrams', () => {
  it('feed the same window', () => {
    const latencies = create()
    latencies.addPeer(0, 'a')
    expect(latencies.handleRtt(10, 'a', 0.3, 'datagram')).toEqual([])
    latencies.handleLost(20, 'a', 'datagram')
    expect(latencies.summary('a')).toMatchObject({ samples: 1, lossRatio: 0.5, lastCheckMs: 20 })
  })

  it('bring the next ping forward when they go missing, at most one a second', () => {
    const latencies = create({ firstPingDelayMsMax: 0, firstAnswers: 1 })
    latencies.addPeer(0, 'a')
    latencies.handleRtt(1, 'a', 1, 'ping')
    expect(latencies.nextDeadlineMs()).toBeGreaterThan(20_000)
    expect(latencies.handleLost(500, 'a', 'datagram')).toEqual([])
    expect(latencies.nextDeadlineMs()).toBe(1000)
    latencies.handleTimeout(1000)
    latencies.handleRtt(1001, 'a', 1, 'ping')
    expect(latencies.handleLost(9000, 'a', 'datagram')).toEqual([{ kind: 'ping', peerId: 'a' }])
  })
})

describe('which peers are measured', () => {
  it('sends a peer beyond the bound of connections datagrams until one is answered', () => {
    const latencies = new PeerLatencies({}, createRandom(7), () => true)
    latencies.addPeer(0, 'a')
    expect(latencies.handleTimeout(250)).toEqual([{ kind: 'probe', peerId: 'a' }])
    latencies.handleRtt(251, 'a', 1, 'datagram')
    expect(latencies.handleTimeout(100_000)).toEqual([])
  })

  it('pings a peer beyond that bound until its failed pings are cleared', () => {
    let isLeftOut = false
    const latencies = new PeerLatencies({}, createRandom(7), () => isLeftOut)
    latencies.addPeer(0, 'a')
    const pings = run(latencies, 200_000, () => {
      const outcome = isLeftOut ? 1 : 'lost'
      isLeftOut = true
      return outcome
    })
    expect(pings).toHaveLength(2)
  })

  it('ignores strangers and impossible times', () => {
    const latencies = create()
    expect(latencies.handleRtt(0, 'x', 1, 'datagram')).toEqual([])
    expect(latencies.handleLost(0, 'x')).toEqual([])
    expect(latencies.removePeer(0, 'x')).toEqual([])
    latencies.addPeer(0, 'a')
    for (const rttMs of [-1, NaN, Infinity]) latencies.handleRtt(0, 'a', rttMs, 'datagram')
    expect(latencies.summary('a')).toBeNull()
    expect(latencies.summary('x')).toBeNull()
  })

  it('forgets a removed peer, its window and its pings', () => {
    const latencies = create({ firstPingDelayMsMax: 0 })
    latencies.addPeer(0, 'a')
    latencies.removePeer(1, 'a')
    expect(latencies.handleRtt(2, 'a', 1, 'ping')).toEqual([])
    expect(latencies.nextDeadlineMs()).toBeNull()
    expect(latencies.pinging).toBe(0)
    expect(latencies.size).toBe(0)
  })

  it('pings a known peer that joins again at once, and keeps its window', () => {
    const latencies = create({ firstPingDelayMsMax: 0, firstAnswers: 1 })
    latencies.addPeer(0, 'a')
    latencies.handleRtt(1, 'a', 1, 'ping')
    expect(latencies.addPeer(5000, 'a')).toEqual([{ kind: 'ping', peerId: 'a' }])
    expect(latencies.summary('a')?.samples).toBe(1)
  })

  it('is bounded', () => {
    const latencies = create({ peersMax: 1, firstPingDelayMsMax: 0 })
    latencies.addPeer(0, 'a')
    expect(latencies.addPeer(0, 'b')).toEqual([])
    expect(latencies.size).toBe(1)
  })

  it('refuses a timeout that is not below the interval', () => {
    expect(() => create({ pingIntervalMs: 1 })).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }),
    )
  })
})

describe('other signs of life', () => {
  /** Counts the pings of five minutes in which the peer gives signs every 29 s. */
  function pingsBeside(signs: (latencies: PeerLatencies, nowMs: number) => void): number {
    const latencies = create()
    latencies.addPeer(0, 'a')
    run(latencies, 10_000, () => 1)
    let pings = 0
    for (let nowMs = 10_000; nowMs < 300_000; nowMs += 29_000) {
      signs(latencies, nowMs)
      pings += run(latencies, nowMs + 29_000, () => 1).length
    }
    return pings
  }
  const ack = (latencies: PeerLatencies, nowMs: number): void =>
    void latencies.handleRtt(nowMs, 'a', 1, 'datagram')
  const report = (latencies: PeerLatencies, nowMs: number): void =>
    latencies.handleHeard(nowMs, 'a')
  const both = (latencies: PeerLatencies, nowMs: number): void => {
    ack(latencies, nowMs)
    report(latencies, nowMs)
  }

  it('replace pings only if both datagrams and the connection give them', () => {
    expect(pingsBeside(both)).toBe(0)
    expect(pingsBeside(ack)).toBeGreaterThanOrEqual(9)
    expect(pingsBeside(report)).toBeGreaterThanOrEqual(9)
  })

  it('do not replace the ping of a new connection', () => {
    const pings = pingsBeside((latencies, nowMs) => {
      latencies.addPeer(nowMs, 'a')
      both(latencies, nowMs)
    })
    expect(pings).toBeGreaterThanOrEqual(10)
  })

  it('are followed by a ping within an interval when the connection falls silent', () => {
    const latencies = create()
    latencies.addPeer(0, 'a')
    run(latencies, 20_000, () => 1)
    both(latencies, 20_000)
    ack(latencies, 25_000)
    expect(run(latencies, 60_000, () => 1)).toEqual([{ atMs: 53_000, peerId: 'a' }])
  })
})

it('pings members without a copy less often among 100', () => {
  const latencies = new PeerLatencies({}, createRandom(7), undefined, (peerId) => peerId === 'p0')
  for (let index = 0; index < 99; index++) latencies.addPeer(0, `p${index}`)
  run(latencies, 10_000, () => 1)
  const pings = run(latencies, 610_000, () => 1)
  const countOf = (wanted: string): number => pings.filter(({ peerId }) => peerId === wanted).length
  expect(countOf('p0')).toBeGreaterThanOrEqual(19)
  expect(countOf('p1')).toBe(4)
})

it('ends the backoff of failing pings when datagrams are answered again', () => {
  const latencies = create()
  latencies.addPeer(0, 'a')
  run(latencies, 100_000, () => 'lost')
  const nowMs = (latencies.nextDeadlineMs() ?? NaN) - 10_000
  latencies.handleRtt(nowMs, 'a', 1, 'datagram')
  expect(latencies.nextDeadlineMs()).toBeGreaterThan(nowMs)
  latencies.handleLost(nowMs, 'a', 'datagram')
  latencies.handleRtt(nowMs, 'a', 1, 'datagram')
  expect(latencies.handleTimeout(nowMs)).toEqual([{ kind: 'ping', peerId: 'a' }])
})
