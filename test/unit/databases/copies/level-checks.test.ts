import { expect, it } from 'vitest'
import { LevelChecks } from '../../../../src/databases/copies/level-checks.ts'
import { isAtOrBefore } from '../../../../src/query-protocol/core/position.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

type Answer = string | null | Promise<never>

function open(facts: { written: Answer; committed: Answer; replayed: string }) {
  const clock = new VirtualClock()
  const checks = new LevelChecks({
    askWritten: async () => await facts.written,
    askCommitted: async () => await facts.committed,
    reachesHere: async (position) => isAtOrBefore(position, facts.replayed),
    clock,
  })
  const verdicts: boolean[] = []
  const check = async (history = '7/1') => {
    checks.whenLevel(history, (isLevel) => verdicts.push(isLevel))
    await settle()
  }
  return { clock, checks, verdicts, check }
}

const LEVEL = { written: '7/1/0/20', committed: '7/1/0/10', replayed: '7/1/0/20' }

it.each([
  ['has all that the primary has', {}, '7/1', true],
  ['lacks a commit that the primary still hides', { replayed: '7/1/0/10' }, '7/1', false],
  ['lacks a commit that is not written yet', { committed: '7/1/0/30' }, '7/1', false],
  ['gets no written position', { written: null }, '7/1', false],
  ['gets no committed position', { committed: null }, '7/1', false],
  ['meets a failover', { written: '7/2/0/20', replayed: '7/2/0/20' }, '7/2', false],
  ['follows an earlier primary than the asking node', {}, '7/12', false],
  ['follows a different database system', {}, '8/1', false],
])('judges a replica that %s', async (_, facts, history, isLevel) => {
  const { check, verdicts } = open({ ...LEVEL, ...facts })
  await check(history)
  expect(verdicts).toEqual([isLevel])
})

it('gives a read back if the primary hangs, and the next one at once', async () => {
  const { check, verdicts, clock } = open({ ...LEVEL, written: new Promise(() => undefined) })
  await check()
  expect(verdicts).toEqual([])
  clock.advance(500)
  await check()
  expect(verdicts).toEqual([false, false])
})

it('does not delegate to a peer for a while after it has given a read back', async () => {
  const { checks, clock } = open(LEVEL)
  checks.handleRefused('a')
  expect([checks.mayDelegate('a'), checks.mayDelegate('b')]).toEqual([false, true])
  clock.advance(2_000)
  expect(checks.mayDelegate('a')).toBe(true)
})
