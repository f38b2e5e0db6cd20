import { describe, expect, it } from 'vitest'
import {
  decodeCommitQuestion,
  decodeCommits,
  encodeCommitQuestion,
  encodeCommits,
} from '../../../../src/databases/writer/wire/position.ts'
import { CommitProof, isHeldBack } from '../../../../src/engines/postgres/commits/commit-proof.ts'
import {
  type Commits,
  RecentCommits,
} from '../../../../src/engines/postgres/commits/recent-commits.ts'
import { settle } from '../../../support/clock.ts'

const at = (lsn: number) => ({ system: '7', timeline: 1, lsn: BigInt(lsn) })
const question = (lsn: number) => ({ wanted: at(lsn), replayed: 50n, endedBelow: 10n })
const commits = (ids: bigint[], flushed = 50n): Commits => ({ ids, flushed, isSlowToFlush: true })

describe('the transactions that a replica may lack', () => {
  it.each([
    [99, 5, [], 5],
    [100, 5, [10, 12], 15],
    [199, 10, [10, 12], 15],
    [199, 11, [12], 15],
    [200, 10, [10], 20],
    [200, 21, [], 21],
  ])(
    'at the LSN %i, where all below %i have ended, are %j and all from %i',
    (lsn, below, running, from) => {
      const recent = new RecentCommits()
      recent.add('a', '10:15:10,12', 100n)
      recent.add('a', '10:15:10,12', 150n)
      recent.add('a', '10:20:10', 200n)
      expect(recent.doubtfulFor({ replayed: BigInt(lsn), endedBelow: BigInt(below) })).toEqual({
        running: running.map(BigInt),
        from: BigInt(from),
      })
    },
  )

  it('do not depend on what the primary has said before a crash', () => {
    const recent = new RecentCommits()
    recent.add('a', '10:15:10', 100n)
    recent.add('b', '11:11:', 120n)
    expect(recent.doubtfulFor({ replayed: 110n, endedBelow: 10n }).from).toBe(10n)
  })
})

describe('the proof', () => {
  function open() {
    const answers: Array<(answer: Commits | null) => void> = []
    const proof = new CommitProof(() => new Promise((resolve) => answers.push(resolve)))
    const answer = async (one: Commits | null) => {
      answers.at(-1)!(one)
      await settle()
    }
    const covered = () => [59, 60, 61, 70].filter((lsn) => proof.covers(at(lsn)))
    return { proof, answers, answer, covered }
  }

  it('covers the very position, once its commits have arrived', async () => {
    const { proof, answer, covered } = open()
    proof.examine(question(60), 0)
    await answer(commits([11n]))
    expect(covered()).toEqual([])
    proof.handleArrived(proof.awaited!)
    expect([covered(), proof.awaited]).toEqual([[60], null])
  })

  it('covers no position that came up after the question', async () => {
    const { proof, answers, answer, covered } = open()
    proof.examine(question(60), 0)
    proof.examine(question(70), 0)
    await answer(commits([]))
    expect([covered(), answers.length]).toEqual([[60], 1])
    proof.examine(question(70), 1)
    await answer(commits([]))
    expect(covered()).toEqual([60, 70])
  })

  it('covers no later position than the one that the primary has judged', async () => {
    const { proof, answer, covered } = open()
    proof.examine(question(70), 0)
    await answer(null)
    proof.examine(question(60), 0)
    await answer(commits([]))
    expect(covered()).toEqual([60])
  })

  it.each([
    [59n, [60]],
    [60n, []],
  ])('leaves out what is flushed: up to %i', async (flushed, expected) => {
    const { proof, answer, covered } = open()
    proof.examine(question(60), 0)
    await answer(commits([], flushed))
    expect(covered()).toEqual(expected)
  })

  it('asks about a position only now and then, if that is in vain', async () => {
    const { proof, answers, answer } = open()
    for (const nowMs of [0, 10, 19, 20]) {
      proof.examine(question(60), nowMs)
      await answer(null)
    }
    expect(answers).toHaveLength(2)
  })

  it('counts nothing from before a restart of the replica', async () => {
    const { proof, answer, covered } = open()
    proof.examine(question(60), 0)
    await answer(commits([]))
    proof.examine(question(70), 0)
    proof.forget()
    await answer(commits([]))
    expect(covered()).toEqual([])
  })
})

it.each([
  [100n, 100n, true],
  [100n, 99n, false],
  [16_384n, 16_000n, true],
  [16_384n, 8_000n, false],
])('with %i flushed and %i replayed, a missing commit is unsent: %s', (flushed, replayed, is) => {
  expect(isHeldBack(commits([1n], flushed), replayed)).toBe(is)
  expect(isHeldBack({ ids: [1n], flushed, isSlowToFlush: false }, replayed)).toBe(false)
})

it('questions and lists travel unchanged', () => {
  expect(decodeCommitQuestion(encodeCommitQuestion(question(60)))).toEqual(question(60))
  for (const one of [commits([]), commits([11n, 2n ** 40n]), null])
    expect(decodeCommits(Buffer.from(encodeCommits(one)))).toEqual(one)
  for (const text of ['', '0/1:slow:1,', '0/1:slow:x', '0/1:fast:'])
    expect(decodeCommits(Buffer.from(text))).toBeNull()
})
