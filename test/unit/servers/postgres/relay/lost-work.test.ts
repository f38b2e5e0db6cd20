import { expect, it } from 'vitest'
import { fateOf } from '../../../../../src/servers/postgres/relay/lost-work.ts'
import type { Access } from '../../../../../src/engines/engine.ts'

const access = {
  find: (sql: string): Promise<Access> =>
    Promise.resolve(sql.startsWith('SELECT') ? 'read' : 'write'),
}

it.each([
  ['a read runs again', ['SELECT 1'], false, false, 'rerun'],
  ['a read that has begun to answer fails', ['SELECT 1'], false, true, 'undone'],
  ['a write may have happened', ['DELETE'], false, false, 'unknown'],
  ['a write in an open transaction did not', ['DELETE'], true, false, 'undone'],
  [
    'an unanswered transaction without its commit runs again',
    ['BEGIN', 'DELETE'],
    false,
    false,
    'rerun',
  ],
  ['a commit may have happened', ['COMMIT'], true, false, 'unknown'],
  ['a commit of reads runs again', ['BEGIN', 'SELECT 1', 'COMMIT'], false, false, 'rerun'],
  [
    'a transaction in one message may have happened',
    ['BEGIN; DELETE; COMMIT'],
    false,
    false,
    'unknown',
  ],
  ['so may one that cannot be split', ["BEGIN; DELETE '\\'; COMMIT"], false, false, 'unknown'],
  ['a commit after a comment may have happened', ['/* app */ COMMIT'], true, false, 'unknown'],
  ['a rollback has nothing to lose', ['ROLLBACK'], true, false, 'rerun'],
] as const)('%s', async (_, statements, isInTransaction, isAnswered, fate) => {
  expect(await fateOf({ statements, isInTransaction, isAnswered }, access)).toBe(fate)
})

it('too much to keep is a write', async () => {
  const lost = { statements: null, isAnswered: false }
  expect(await fateOf({ ...lost, isInTransaction: false }, access)).toBe('unknown')
  expect(await fateOf({ ...lost, isInTransaction: true }, access)).toBe('undone')
})
