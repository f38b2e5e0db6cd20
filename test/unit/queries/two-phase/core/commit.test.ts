import { describe, expect, it } from 'vitest'
import {
  ANSWER_WAIT_MS,
  Commit,
  FINISH_MS_MAX,
} from '../../../../../src/queries/two-phase/core/commit.ts'

const finish = (database: string, outcome: string) => ({ kind: 'finish', database, outcome })
const answer = (outcome: string, ...unfinished: string[]) => ({
  kind: 'answer',
  outcome,
  unfinished,
})
const release = (version: number | null) => ({ kind: 'release', version })
const SETTLE = { kind: 'settle' }

/** A commit in `east`, `west` and the commit point site, whose branches have answered. */
function prepared(isWestPrepared = true) {
  const commit = new Commit(['east', 'west', 'site'], 'site')
  const started = commit.start()
  const effects = ['east', 'west', 'site'].flatMap((database) =>
    commit.handlePrepared(0, database, isWestPrepared || database !== 'west'),
  )
  return { commit, started, effects }
}

describe('a commit', () => {
  it('prepares all branches, decides, finishes the others, and then answers', () => {
    const { commit, started, effects } = prepared()
    expect(started).toEqual(
      ['east', 'west', 'site'].map((database) => ({ kind: 'prepare', database })),
    )
    expect(effects).toEqual([{ kind: 'decide' }])
    expect([commit.isOver, commit.isCommitting('east'), commit.nextDeadlineMs()]).toEqual([
      false,
      false,
      null,
    ])
    expect(commit.handleDecided(10, 2)).toEqual([
      finish('east', 'commit'),
      finish('west', 'commit'),
    ])
    expect(commit.handleFinished(11, 'east', true)).toEqual([])
    expect(['east', 'west', 'site'].map((one) => commit.isCommitting(one))).toEqual([
      false,
      true,
      false,
    ])
    expect(commit.handleFinished(12, 'west', true)).toEqual([release(2), answer('commit')])
    expect([commit.isOver, commit.nextDeadlineMs()]).toEqual([true, null])
  })

  it('is answered in time, with the branch whose reads must wait', () => {
    const { commit } = prepared()
    commit.handleDecided(10, 2)
    commit.handleFinished(10, 'east', true)
    expect(commit.nextDeadlineMs()).toBe(10 + ANSWER_WAIT_MS)
    expect(commit.handleTimeout(9 + ANSWER_WAIT_MS)).toEqual([])
    expect(commit.handleTimeout(10 + ANSWER_WAIT_MS)).toEqual([answer('commit', 'west')])
    expect(commit.isOver).toBe(false)
    expect(commit.handleFinished(6_000, 'west', true)).toEqual([release(2)])
    expect(commit.isOver).toBe(true)
  })

  it('repeats a failed finish for an hour, and leaves its marker to a sweep', () => {
    const { commit } = prepared()
    commit.handleDecided(10, 2)
    expect(commit.handleFinished(20, 'east', false)).toEqual([])
    expect(commit.nextDeadlineMs()).toBe(270)
    expect(commit.handleTimeout(269)).toEqual([])
    expect(commit.handleTimeout(270)).toEqual([finish('east', 'commit')])
    commit.handleFinished(300, 'east', false)
    expect(commit.handleFinished(400, 'west', false)).toEqual([release(null)])
    expect(commit.nextDeadlineMs()).toBe(550)
    expect(commit.handleTimeout(9 + FINISH_MS_MAX)).toHaveLength(3)
    for (const database of ['east', 'west'])
      commit.handleFinished(FINISH_MS_MAX - 240, database, false)
    expect(commit.isOver).toBe(false)
    expect(commit.handleTimeout(10 + FINISH_MS_MAX)).toEqual([])
    expect(commit.isOver).toBe(true)
  })
})

describe('a branch that is not prepared', () => {
  it('rolls all back at once, and frees the register after its abort marker', () => {
    const { commit, effects } = prepared(false)
    expect(effects).toEqual([finish('east', 'abort'), finish('west', 'abort'), SETTLE])
    expect(commit.isCommitting('east')).toBe(false)
    commit.handleFinished(1, 'east', false)
    expect(commit.handleFinished(1, 'west', true)).toEqual([answer('abort')])
    expect([commit.isOver, commit.nextDeadlineMs()]).toEqual([false, null])
    expect(commit.handleSettled(2, { verdict: 'abort', version: 7 })).toEqual([release(7)])
    expect(commit.isOver).toBe(true)
  })

  it.each([null, { verdict: 'passed', version: 7 } as const])(
    'drops the register after %j',
    (decision) => {
      const { commit } = prepared(false)
      expect(commit.handleSettled(1, decision)).toEqual([])
      commit.handleFinished(2, 'east', true)
      expect(commit.handleFinished(2, 'west', true)).toEqual([release(null), answer('abort')])
    },
  )

  it('keeps the register until the rollbacks have ended, also after a late answer', () => {
    const { commit } = prepared(false)
    expect(commit.handleTimeout(ANSWER_WAIT_MS)).toEqual([answer('abort')])
  })
})

describe('a decision without a version', () => {
  it.each([
    ['unanswered', 'commit', 'commit', 'commit', null],
    ['refused', 'commit', 'commit', 'commit', null],
    ['unanswered', 'abort', 'abort', 'abort', 9],
    ['unanswered', 'passed', 'abort', 'unknown', null],
    ['refused', 'passed', 'abort', 'abort', null],
  ] as const)('that is %s and found as %s', (decided, verdict, outcome, told, version) => {
    const { commit } = prepared()
    expect(commit.handleDecided(0, decided)).toEqual([SETTLE])
    expect(commit.handleSettled(1, { verdict, version: 9 })).toEqual([
      finish('east', outcome),
      finish('west', outcome),
    ])
    commit.handleFinished(2, 'east', true)
    expect(commit.handleFinished(2, 'west', true)).toEqual([release(version), answer(told)])
  })

  it.each(['replaced', 'restored'] as const)('stays unknown at a %s site', (verdict) => {
    const { commit } = prepared()
    commit.handleDecided(0, 'refused')
    expect(commit.handleSettled(1, { verdict, version: 0 })).toEqual([
      release(null),
      answer('unknown'),
    ])
  })

  it('is asked for until the client must be answered', () => {
    const { commit } = prepared()
    commit.handleDecided(100, 'unanswered')
    expect(commit.handleSettled(200, null)).toEqual([])
    expect(commit.nextDeadlineMs()).toBe(450)
    expect(commit.handleTimeout(450)).toEqual([SETTLE])
    commit.handleSettled(ANSWER_WAIT_MS, null)
    expect(commit.nextDeadlineMs()).toBe(100 + ANSWER_WAIT_MS)
    expect(commit.handleTimeout(100 + ANSWER_WAIT_MS)).toEqual([answer('unknown'), release(null)])
    expect(commit.handleTimeout(250 + ANSWER_WAIT_MS)).toEqual([])
    expect(commit.isOver).toBe(true)
  })

  it.each([null, { verdict: 'commit', version: 3 } as const])(
    'may be found as %j after the answer',
    (decision) => {
      const { commit } = prepared()
      commit.handleDecided(0, 'unanswered')
      commit.handleTimeout(ANSWER_WAIT_MS)
      expect(commit.isOver).toBe(false)
      expect(commit.handleSettled(6_000, decision)).toHaveLength(decision === null ? 0 : 2)
      expect(commit.nextDeadlineMs()).toBeNull()
    },
  )
})

it('stops at an answer that nobody has asked for', () => {
  const { commit } = prepared()
  commit.handleDecided(0, 2)
  expect(() => commit.handleDecided(0, 2)).toThrow('a transaction is decided once')
  expect(() => commit.handleFinished(0, 'site', true)).toThrow('broken invariant')
})
