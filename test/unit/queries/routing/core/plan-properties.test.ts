/** The rule of docs/guides/routing.md, with its exceptions, over generated inputs. */
import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../../../src/base/core/random.ts'
import { reviewHeld } from '../../../../../src/queries/routing/core/held-copy.ts'
import { parseRoutingOptions } from '../../../../../src/queries/routing/core/options.ts'
import {
  firstOf,
  planRoute,
  type PlanInput,
} from '../../../../../src/queries/routing/core/plan-route.ts'
import { nearest } from '../../../../../src/queries/routing/core/strategies/nearest.ts'
import type { AnswerEstimate, CopyView } from '../../../../../src/queries/routing/core/types.ts'
import { NO_HINTS } from '../../../../../src/sql/hints.ts'
import { peerView } from '../../../../support/contracts/strategy.ts'
import { GATEWAY } from '../../../../support/routing.ts'

const options = parseRoutingOptions()

function generate(seed: number) {
  const random = createRandom(seed)
  const oneOf = <const T>(...all: T[]): T => all[Math.floor(random() * all.length)] as T
  const host = () => {
    const cpuPercent = oneOf(10, 60, 81, 99)
    return { cpuPercent, overloaded: cpuPercent > 80, isInDrill: random() < 0.2 }
  }
  const [role, own] = [oneOf(null, 'primary', 'replica'), host()]
  const excessRatio = Math.max(0, (own.cpuPercent - 80) / 20)
  const local = { ...GATEWAY, ...own, role, ready: role !== null, excessRatio }
  const peers = Array.from({ length: oneOf(1, 2, 3, 11) }, (_, at) => {
    const [load, latencyMs] = [host(), oneOf(0.3, 0.5, 3, 30, 150)]
    return peerView({
      ...load,
      peerId: `peer-${at}.`,
      role: at === 0 && role !== 'primary' ? 'primary' : 'replica',
      latencyMs,
      ready: random() < 0.9,
      isLagging: at > 0 && random() < 0.1,
      status: load.overloaded || latencyMs > 100 ? 'degraded' : 'healthy',
    })
  })
  /** Without queues, lag or differences in speed, only the distance tells the copies apart. */
  const isEven = random() < 0.4
  const unlessEven = <T>(plain: T, ...others: T[]) => (isEven ? plain : oneOf(plain, ...others))
  const figures = new Map(
    [local, ...peers].map(({ peerId }) => [
      peerId,
      {
        alone: unlessEven(1, 0.3, 4),
        perStatement: oneOf(0, 0.25, 1),
        count: unlessEven(0, 0, 3, 20),
        connecting: 0,
        recentMs: 0,
        connectMs: 0,
        lagMs: unlessEven(0, 0, 50),
      },
    ]),
  )
  const at = (peerId: string) => figures.get(peerId) ?? expect.unreachable()
  const costMs = oneOf(0, 8, 40, 900)
  const hasQueue = role !== null && !local.isInDrill && at('self').count >= 2
  const draw = random()
  const input: PlanInput = {
    nowMs: 0,
    request: {
      database: 'db',
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: NO_HINTS,
      costMs,
    },
    local,
    peers: () => peers,
    random: () => draw,
    options,
    strategy: nearest,
    explain: true,
    measured: {
      usualMs: costMs || 0.5,
      forwardMs: 0.3,
      distanceMsTo: ({ latencyMs }) => latencyMs,
      paceAt: at,
      statementsAt: at,
      questionMs: role === 'primary' ? 0 : unlessEven(0, peers[0]?.latencyMs ?? 0),
      waitingForPosition: 0,
      lagWaitMsAt: (peerId) => at(peerId).lagMs,
      fullCores: hasQueue ? 2 : null,
    },
  }
  const plan = planRoute(input)
  const peer = peers.find(({ peerId }) => peerId === firstOf(plan, 'self'))
  const healthy = peers.filter((one) => one.status === 'healthy' && one.ready && !one.isLagging)
  const termsAt = ({ peerId }: CopyView) =>
    plan.explanation.estimates?.get(peerId) as AnswerEstimate
  return {
    ...{ seed, input, plan, local, peer, healthy, termsAt, isEven, hasQueue },
    first: peer ?? local,
    isVeryShort: costMs === 0,
    isOverloaded: role !== null && local.overloaded && costMs > 0,
    isOfShareThatStays: draw >= 0.5 + excessRatio,
    healthyPeersQueue: healthy.some((one) => termsAt(one).queueMs > 0),
  }
}

type Case = ReturnType<typeof generate>
const cases = Array.from({ length: 8_000 }, (_, seed) => generate(seed))

function property(name: string, applies: (one: Case) => unknown, holds: (one: Case) => unknown) {
  it(name, () => {
    const applying = cases.filter(applies)
    expect(applying.length).toBeGreaterThan(30)
    expect(applying.find((one) => !holds(one))?.seed).toBeUndefined()
  })
}

describe('a healthy local copy', () => {
  property(
    'answers if it has no queue',
    ({ local, hasQueue }) => local.ready && !local.overloaded && !hasQueue,
    ({ plan, local }) => plan.kind === 'local' && plan.isSplit === (local.role !== 'primary'),
  )
  property(
    'passes a queued read only to a copy that answers sooner',
    ({ local, peer }) => local.ready && !local.overloaded && peer,
    ({ local, first, termsAt }) => termsAt(first).totalMs < termsAt(local).totalMs,
  )
})

describe('an overloaded local copy', () => {
  property(
    'gives way to a healthy peer, except for the gradual share and for queues at those peers',
    (one) =>
      one.isOverloaded && one.healthy[0] && !one.isOfShareThatStays && !one.healthyPeersQueue,
    ({ healthy, peer }) => peer && healthy.includes(peer),
  )
  property(
    'chooses the nearest of peers that are otherwise equal, except within the tie',
    ({ isOverloaded, isEven, peer }) => isOverloaded && isEven && peer,
    ({ healthy, first, termsAt }) =>
      healthy.map(termsAt).every(({ distanceMs, serviceMs }) => {
        const tieMs = Math.max(1, distanceMs / 5, Math.min(20, serviceMs / 5))
        return termsAt(first).distanceMs <= distanceMs + tieMs
      }),
  )
  property(
    'keeps the gradual share, unless that would queue',
    (one) => one.isOverloaded && one.healthy[0] && one.isOfShareThatStays && !one.hasQueue,
    ({ plan }) => plan.kind === 'local-overloaded' && plan.isSplit,
  )
  property(
    'warns also when its peers have refused the read for their lag',
    ({ isOverloaded }) => isOverloaded,
    ({ input }) =>
      planRoute({ ...input, peers: () => [], isDetour: true }).kind === 'local-overloaded',
  )
  property(
    'gives way to a sooner peer whose load has gone, although its overload ends later',
    ({ isOverloaded, isOfShareThatStays, healthy, local, termsAt }) =>
      isOverloaded &&
      !isOfShareThatStays &&
      healthy.some((one) => 1.25 * termsAt(one).totalMs + 1 < termsAt(local).totalMs),
    ({ input, healthy }) => {
      const calm = input
        .peers()
        .map((one) => (healthy.includes(one) ? { ...one, overloaded: true, isCalm: true } : one))
      return planRoute({ ...input, peers: () => calm }).kind === 'forward'
    },
  )
  property(
    'keeps very short reads',
    ({ local, isVeryShort }) => local.ready && local.overloaded && isVeryShort,
    ({ plan }) => plan.kind === 'local' && plan.stay === 'cheap',
  )
  property(
    'answers and warns without a healthy peer, unless another copy is much sooner',
    ({ isOverloaded, healthy }) => isOverloaded && healthy.length === 0,
    ({ plan, local, first, termsAt }) => {
      const [here, there] = [termsAt(local), termsAt(first)]
      const isMuchSooner = 2 * (there.totalMs - here.questionMs) < here.totalMs - here.questionMs
      return plan.kind === 'local-overloaded' || isMuchSooner
    },
  )
})

describe('every plan', () => {
  property(
    'passes over a copy in a drill, however long the queues of healthy peers are',
    (one) => one.healthyPeersQueue && !one.isOfShareThatStays && !one.isVeryShort,
    ({ first }) => !(first.isInDrill === true && first.overloaded),
  )
  property(
    'takes the healthy peer that answers soonest, within the tie',
    ({ peer, healthy }) => peer && healthy.includes(peer),
    ({ healthy, first, termsAt }) =>
      healthy.every((one) => termsAt(first).totalMs <= 1.25 * termsAt(one).totalMs + 1),
  )
  property(
    'leaves the primary to its writes if a replica is as near',
    ({ isEven, peer }) => isEven && peer?.role === 'primary',
    ({ healthy, peer }) =>
      healthy.every((one) => one === peer || Number(one.latencyMs) > Number(peer?.latencyMs) + 1),
  )
  property(
    'has a reason that agrees with its choice',
    ({ plan }) => plan.kind !== 'refuse',
    ({ plan: { explanation, stay }, peer, healthy, local }) => {
      const { reason, share } = explanation
      const named = /should take \S+ (here|at \S+),/.exec(reason)?.[1]
      if (named !== undefined && named !== (peer ? `at ${peer.name}` : 'here')) return false
      if (share !== null && share.isKept !== (peer === undefined)) return false
      if (peer === undefined) return stay !== null && !(healthy[0] && reason.includes('no healthy'))
      const hasMoved = peer.role === 'replica' ? stay === null : local.ready || stay !== null
      return hasMoved && !/no healthy|stays here|below its thresholds/.test(reason)
    },
  )
  property(
    'lets a session stay at the copy that it names',
    ({ plan }) => plan.kind !== 'refuse',
    ({ input, first }) =>
      reviewHeld(input, { peerId: first.peerId, leavesFor: 'any' }).outcome === 'stay',
  )
})
