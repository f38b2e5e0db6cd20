import { expect, it } from 'vitest'
import { Progress } from '../../../../../src/coordination/raft/core/progress.ts'
import { Saves } from '../../../../../src/coordination/raft/core/saves.ts'

it('a save of entries that were replaced since does not count', () => {
  const saves = new Saves(1)
  saves.issue(4)
  saves.forget(3)
  saves.issue(3)
  saves.finish(1)
  expect([saves.lastIndex, saves.latest]).toEqual([2, 2])
  saves.finish(2)
  expect([saves.lastIndex, saves.latest]).toEqual([3, 0])
})

it('a follower that refuses what it had accepted is believed', () => {
  const progress = new Progress(1, 0)
  progress.noteAccepted(5)
  progress.noteRefused(3)
  expect([progress.match, progress.next, progress.state]).toEqual([2, 3, 'probe'])
})
