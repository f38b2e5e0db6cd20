import { expect, it } from 'vitest'
import { ANSWER_WAIT_MS, Commit } from '../../../../src/queries/two-phase/core/commit.ts'
import { readName, writeName } from '../../../../src/queries/two-phase/core/prepared-names.ts'
import { Recovery } from '../../../../src/queries/two-phase/core/recovery.ts'

const register = {
  decider: 'd'.repeat(63),
  identity: 'e'.repeat(12),
  key: `${'P'.repeat(54)}.${'0'.repeat(12)}`,
  version: Number.MAX_SAFE_INTEGER,
}
const longest = { mesh: 'f'.repeat(12), register, branch: 15 }
const name = writeName(longest)

it('fits the longest name into the 199 bytes of PostgreSQL', () => {
  expect(name.length).toBeLessThan(200)
  expect(readName(name)).toEqual(longest)
})

it('reports a decided commit in time, with the branch whose reads must wait', () => {
  const commit = new Commit(['orders', 'stock'], 'stock')
  commit.start()
  for (const database of ['orders', 'stock']) commit.handlePrepared(0, database, true)
  commit.handleDecided(0, 2)
  expect(commit.handleFinished(0, 'orders', false)).toEqual([{ kind: 'release', version: null }])
  expect(commit.handleTimeout(ANSWER_WAIT_MS)).toEqual([
    { kind: 'answer', outcome: 'commit', unfinished: ['orders'] },
    { kind: 'finish', database: 'orders', outcome: 'commit' },
  ])
  expect(commit.isCommitting('orders')).toBe(true)
  commit.handleFinished(ANSWER_WAIT_MS, 'orders', true)
  expect([commit.isCommitting('orders'), commit.isOver]).toEqual([false, true])
})

it('keeps doubting a restored commit point site whose versions have risen again', () => {
  const recovery = new Recovery(() => true)
  recovery.handleScan(0, [name])
  recovery.handleVerdict(0, name, 'restored')
  expect(recovery.handleVerdict(0, name, 'passed')).toEqual([])
  expect(recovery.handleVerdict(0, name, 'commit')).toMatchObject([{ outcome: 'commit' }])
})

it('does not scan a server that cannot prepare', () => {
  const recovery = new Recovery(() => true)
  recovery.wake()
  recovery.handleScan(0, 'off')
  expect(recovery.nextDeadlineMs()).toBeNull()
})
