import { describe, expect, it } from 'vitest'
import { nextState, type State } from '../../../../src/postgres-relay/core/session.ts'

const FACTS = [
  ...['hasSucceeded', 'hasLink', 'isOnReplica', 'isPinned', 'isQuiet', 'isIdle', 'isReadOnly'],
  ...['isBlockLost', 'begins', 'needsPrimary', 'hasPermit', 'isFresh', 'isPrepared'],
  ...['isCancelled', 'hasSignal'],
] as const
type Facts = Record<(typeof FACTS)[number], boolean>

const UNDER_WAY: State[] = [
  ...(['reading', 'screening', 'answering', 'classifying', 'catching-up', 'moving'] as const),
  ...(['reviewing', 'confirming', 'leaving', 'returning', 'acquiring', 'preparing'] as const),
  'signalling',
]

function sessionOf(at: Partial<Facts>, plainRead: { permit: object | null } | null = null) {
  const { hasLink, isOnReplica = false, isPinned = false, isQuiet = true, isIdle = true } = at
  return {
    inbox: { isEmpty: true, isTerminated: false },
    delivery: { state: 'sending', isBlockLost: at.isBlockLost === true } as const,
    backend: { link: hasLink === true ? {} : null, isOnReplica, isPinned },
    server: { isQuiet, isIdle },
    ...{ isReadOnly: at.isReadOnly === true, plainRead },
    ...{ isBusy: () => false, isPaused: () => false },
  }
}

const STEPS = Array.from(
  { length: 2 ** FACTS.length },
  (_, bits) =>
    Object.fromEntries(FACTS.map((name, bit) => [name, (bits >> bit) % 2 === 1])) as Facts,
)
  .filter((at) => (at.isQuiet || !at.isIdle) && (at.hasLink || !at.isPinned))
  .flatMap((at) => {
    const session = sessionOf(at)
    const attempt = {
      ...at,
      request: { terms: { signal: at.hasSignal ? 'show-position' : undefined } },
      ...{ beginsTransaction: at.begins, permit: at.hasPermit ? {} : null, failure: null },
    }
    return UNDER_WAY.map((from) => ({
      at,
      from,
      to: nextState(from, at.hasSucceeded, session, attempt),
    }))
  })
type Step = (typeof STEPS)[number]

const after = (applies: (step: Step) => boolean): State[] =>
  [...new Set(STEPS.filter(applies).map(({ to }) => to))].sort()

describe('whatever is true of a session and its request', () => {
  it('nothing reaches a server without a permit, a connection, or after a cancel', () => {
    const outward = STEPS.filter(({ to }) => to === 'sending' || to === 'signalling')
    expect(outward.length).toBeGreaterThan(0)
    expect(outward.filter(({ at }) => !at.hasPermit || !at.hasLink || at.isCancelled)).toEqual([])
  })

  it('a request is sent only once it is prepared', () => {
    const early = ({ at, from }: Step) =>
      !at.isPrepared && from !== 'preparing' && from !== 'signalling'
    expect(after(early)).not.toContain('sending')
  })

  it('a replica that has failed its check is left, at once or with the block', () => {
    expect(after(({ at, from }) => from === 'confirming' && !at.hasSucceeded)).toEqual(['leaving'])
    expect(after(({ at, from }) => from === 'catching-up' && !at.hasSucceeded)).toEqual(['moving'])
  })

  it('a session that cannot leave waits for its permit, and never asks to leave again', () => {
    const isBound = ({ at, from }: Step) =>
      at.hasLink && (at.isPinned || !at.isIdle) && from === 'classifying' && !at.hasPermit
    expect(after(isBound)).toEqual(['catching-up', 'moving'])
    expect(after(({ at, from }) => from === 'leaving' && at.hasLink)).toEqual(['preparing'])
  })

  it('a block at a replica moves before a statement that needs the primary', () => {
    const mustMove = ({ at, from }: Step) =>
      from === 'classifying' && at.isOnReplica && !at.isIdle && at.isQuiet && at.needsPrimary
    expect(after(mustMove)).toEqual(['moving'])
  })

  it("a read-only user's request is screened before anything else", () => {
    expect(after(({ at, from }) => from === 'reading' && at.isReadOnly)).toEqual(['screening'])
  })

  it('a plain read is held until it has its permit', () => {
    for (const from of ['idle', 'holding'] as const) {
      expect(nextState(from, true, sessionOf({}, { permit: null }), null)).toBe('holding')
      expect(nextState(from, true, sessionOf({}, { permit: {} }), null)).toBe('passing')
    }
  })
})
