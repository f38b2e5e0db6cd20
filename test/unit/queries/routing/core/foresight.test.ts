import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../../src/base/core/random.ts'
import { decide } from '../../../../support/routing.ts'
import type {
  Decision,
  LocalView,
  PeerView,
  RouteRequest,
} from '../../../../../src/queries/routing/core/types.ts'
import { NO_HINTS } from '../../../../../src/sql/hints.ts'
import { peerView } from '../../../../support/contracts/strategy.ts'

const busy = { cpuPercent: 90, lowPercent: 85, highPercent: 95 }
const expected = { ...busy, overloaded: true }
const foreseeing: LocalView = {
  peerId: 'self',
  name: 'self',
  role: 'primary',
  ready: true,
  draining: false,
  overloaded: false,
  overloadReason: null,
  site: { datacenter: '', rack: '' },
  cpuPercent: 30,
  memoryPercent: 20,
  inFlight: 0,
  excessRatio: 0,
  lagMs: null,
  expectedOverload: busy,
}
const gateway: LocalView = { ...foreseeing, role: null, ready: false, expectedOverload: null }

function peer(name: string, fields: Partial<PeerView> = {}): PeerView {
  return peerView({ peerId: name, latencyMs: 1, cpuPercent: 10, ...fields })
}

function route(
  local: LocalView,
  peers: PeerView[],
  request: Partial<RouteRequest> = {},
  random = (): number => 0,
): Decision {
  return decide({
    nowMs: 0,
    request: {
      database: 'users',
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: NO_HINTS,
      ...request,
    },
    local,
    peers: () => peers,
    random,
    options: {},
  })
}

describe('a node that expects an overload', () => {
  it('shares half of its reads with an idle peer, says why, and warns nobody', () => {
    expect(route(foreseeing, [peer('a')])).toMatchObject({
      kind: 'forward',
      ifNobody: 'local',
      explanation: {
        reason: 'The forecast expects an overload here: CPU 90% (85–95%) in the next 30 minutes',
      },
    })
    const random = createRandom(1)
    const kinds = Array.from(
      { length: 1000 },
      () => route(foreseeing, [peer('a')], {}, random).kind,
    )
    expect(new Set(kinds)).toEqual(new Set(['local', 'forward']))
    expect(kinds.filter((kind) => kind === 'forward').length / 1000).toBeCloseTo(0.5, 1)
  })

  it('shares only its part of the room that is left', () => {
    const { share } = route(foreseeing, [
      peer('a', { cpuPercent: 15 }),
      peer('b', { expected }),
    ]).explanation
    expect(share?.forwardedRatio).toBeCloseTo(0.25)
  })

  it.each<[string, Partial<PeerView>]>([
    ['expects one too', { expected }],
    ['is busy', { cpuPercent: 65 }],
    ['expects to be busy', { expected: { ...busy, cpuPercent: 65, overloaded: false } }],
    ['has little room', { cpuPercent: 50 }],
    ['is far', { latencyMs: 30 }],
    ['is unmeasured', { latencyMs: null }],
    ['lags', { lagMs: 5_000 }],
    ['has lost its primary', { isOrphaned: true }],
    ['has an old load report', { loadAgeMs: 1e6 }],
    ['is degraded', { status: 'degraded' }],
  ])('keeps its reads if the peer %s', (_, fields) => {
    const { kind, explanation } = route(foreseeing, [peer('a', fields)])
    expect(kind).toBe('local')
    expect(explanation.reason).toContain('no peer nearby has room')
  })

  it.each<[string, Partial<RouteRequest>]>([
    ['a write', { access: 'write' }],
    ['a statement that may write', { access: 'unknown' }],
    ['a forwarded read', { forwarded: true }],
    ['a local-only read', { hints: { ...NO_HINTS, localOnly: true } }],
    ['a read after a write', { hints: { ...NO_HINTS, pinnedTo: 'self' } }],
    ['a read that allows less lag', { hints: { ...NO_HINTS, maxStalenessMs: 100 } }],
  ])('keeps %s', (_, request) => {
    const peers = [peer('a', { role: 'replica', lagMs: 500 })]
    expect(route(foreseeing, peers, request).kind).toBe('local')
  })
})

describe('a peer that expects an overload', () => {
  const near = peer('near', { expected })
  const other = peer('other', { latencyMs: 4 })

  it('comes later, and the explanation says so', () => {
    const decision = route(gateway, [near, other])
    expect(decision).toMatchObject({ chain: [other.peerId, near.peerId] })
    expect(decision.explanation.reason).toContain('the forecast expects an overload at near')
  })

  it.each<[string, PeerView[]]>([
    ['there is no other', []],
    ['the other expects one too', [{ ...other, expected }]],
    ['the other is busy', [{ ...other, cpuPercent: 70 }]],
    ['the other is far', [{ ...other, latencyMs: 50 }]],
  ])('stays first if %s', (_, others) => {
    const decision = route(gateway, [near, ...others])
    expect(decision).toMatchObject({ chain: [near, ...others].map(({ peerId }) => peerId) })
    expect(decision.explanation.reason).not.toContain('forecast')
  })
})
