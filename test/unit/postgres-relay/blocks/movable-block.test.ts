import { describe, expect, it } from 'vitest'
import { MovableBlock } from '../../../../src/postgres-relay/blocks/movable-block.ts'
import { REPLICA_BEHIND } from '../../../../src/postgres-relay/failures/client-block.ts'
import { parsedStatements } from '../../../support/statement-kinds.ts'

const statements = parsedStatements()
const READ = 'SELECT * FROM t'

/** A batch is its SQL, with the number of statements that succeeded if one of them failed. */
async function blockAfter(...batches: Array<string | [string, number]>): Promise<MovableBlock> {
  const block = new MovableBlock()
  for (const batch of batches) {
    const [sql, completed] = typeof batch === 'string' ? [batch, Infinity] : batch
    const kinds = await statements.find([sql])
    const isFailed = completed < Infinity
    block.add({ texts: [sql], kindsOf: () => kinds, completed, opensPortal: false, isFailed })
  }
  return block
}

/** The statements that open the block again before `next`; null if it cannot move. */
async function reopened(block: MovableBlock, next = READ): Promise<string[] | null> {
  const kinds = await statements.find([next])
  if (!block.canMove(kinds)) return null
  return block
    .reopen(REPLICA_BEHIND, kinds)
    .steps.flatMap((step) => step.toString().split('\n;'))
    .map((sql) => sql.trim())
    .map((sql) => (sql.includes('isolation') ? 'check' : sql.includes('stands in') ? 'fail' : sql))
}

describe('a read-only block on a replica', () => {
  it('moves with its settings, and is checked for a single snapshot once it has read', async () => {
    const begin = ['BEGIN READ ONLY', 'SET a.b = 1']
    expect(await reopened(await blockAfter(...begin))).toEqual(begin)
    expect(await reopened(await blockAfter(...begin, READ))).toEqual([...begin, 'check'])
  })

  it('moves as a failed block, without the statements that were skipped', async () => {
    const block = await blockAfter('BEGIN READ ONLY', ['SAVEPOINT s; SELECT 1 / 0; SET a.b = 1', 1])
    expect(await reopened(block)).toEqual(['BEGIN READ ONLY', 'SAVEPOINT s', 'check', 'fail'])
  })

  it('with a cursor moves only to end', async () => {
    const block = await blockAfter('BEGIN READ ONLY', `DECLARE c CURSOR FOR ${READ}`)
    expect(await reopened(block)).toBeNull()
    expect(await reopened(block, 'COMMIT; DELETE FROM t')).toEqual(['BEGIN READ ONLY'])
  })

  it('does not commit the settings of a failed block before it', async () => {
    const block = await blockAfter(
      ['BEGIN READ ONLY; SET a.b = 1; SELECT 1 / 0', 2],
      'END AND CHAIN',
    )
    expect(await reopened(block)).toEqual(['BEGIN READ ONLY', 'SET a.b = 1', 'ROLLBACK AND CHAIN'])
  })

  const RR = 'ISOLATION LEVEL REPEATABLE READ'
  it.each([
    ['next', `BEGIN ${RR} READ ONLY`, 'SHOW a.b'],
    ['next', `BEGIN ${RR} READ ONLY`, 'LOCK t IN ACCESS SHARE MODE'],
    ['next', `BEGIN ${RR} READ ONLY`, 'SET CONSTRAINTS ALL DEFERRED'],
    ['next', `BEGIN ${RR} READ ONLY`, 'CHECKPOINT; LISTEN a; NOTIFY a; UNLISTEN a; FETCH c'],
    ['none', `BEGIN ${RR} READ ONLY`, `LOCK t IN ACCESS SHARE MODE; ${READ}`],
    ['none', `BEGIN ${RR} READ ONLY`, READ],
    ['none', 'BEGIN READ ONLY', `SET TRANSACTION ${RR}`, 'SELECT f()'],
    ['next', `BEGIN ${RR} READ ONLY`, READ, 'COMMIT AND CHAIN'],
    ['each', 'BEGIN READ ONLY', `SET SESSION CHARACTERISTICS AS TRANSACTION ${RR}`, READ],
    ['each', `BEGIN ${RR} READ ONLY`, 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED', READ],
    ['each', `BEGIN ${RR} READ ONLY`, 'RESET transaction_isolation', READ],
  ])('takes snapshots: %s, after %s and %s', async (snapshots, ...batches) => {
    expect((await blockAfter(...batches)).snapshots).toBe(snapshots)
  })
})
