import { expect, it } from 'vitest'
import {
  type HistoryEnd,
  successionOf,
} from '../../../../../src/databases/archive/core/succession.ts'
import type { History, Origin } from '../../../../../src/databases/replication/core/lineage.ts'

const mark = { checkpoints: 5, logBytes: 100 }
const earlier = { checkpoints: 5, logBytes: 50 }
const later = { checkpoints: 6, logBytes: 0 }
const file = (inode: string, at = mark): Origin => ({
  inode,
  databaseId: 'shop',
  head: '',
  mark: at,
})
const stamp = { identity: '1', epoch: 2, run: 'archived', sequence: 20, mark }
const end: HistoryEnd = { currentMs: 1, stamp, origin: file('7'), tagStart: 'abcd' }
const ended = (sequence: number, at: typeof mark | null, run = 'archived') => [
  { run, sequence, mark: at },
]
const restarted: History = {
  identity: '1',
  epoch: 2,
  run: 'now',
  reserved: 99,
  ended: ended(99, mark),
  origin: file('7'),
}

it.each<[string, Partial<History>, boolean, boolean]>([
  ['a restart', {}, true, false],
  ['a handover', { epoch: 3, ended: ended(99, null) }, true, false],
  ['a takeover that lost commits', { epoch: 3, ended: ended(19, null) }, true, true],
  ['a takeover by an old copy', { epoch: 3, ended: ended(3, null, 'old') }, true, true],
  ['two quick takeovers', { epoch: 4, ended: ended(50, null, 'between') }, true, false],
  ['a moved file', { origin: file('8') }, false, false],
  ['an old backup', { ended: [], origin: file('8', earlier) }, false, true],
  ['writes on an old backup', { ended: ended(99, earlier), origin: file('8', later) }, false, true],
  [
    'a restore of the newest state',
    { identity: '2', origin: file('8 abcd12', later) },
    false,
    false,
  ],
  ['a restore of an older state', { identity: '2', origin: file('8 ffff12', later) }, false, true],
])('judges the archive after %s', (_, patch, isContinued, isNewer) => {
  const { continued, newer } = successionOf({ ...restarted, ...patch }, [end])
  expect([continued === end, newer === end]).toEqual([isContinued, isNewer])
})

it('continues the history of a restored node after a handover, beside a later epoch', () => {
  const abandoned = { ...end, currentMs: 0, stamp: { ...stamp, epoch: 9, run: 'abandoned' } }
  expect(successionOf({ ...restarted, epoch: 3 }, [abandoned, end])).toEqual({ continued: end })
})
