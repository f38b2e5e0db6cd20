import { expect, it, onTestFinished } from 'vitest'
import { ParserPool } from '../../../../../src/engines/postgres/statements/parser-pool.ts'
import { StatementParser } from '../../../../../src/engines/postgres/statements/statement-parser.ts'
import { VirtualClock } from '../../../../support/clock.ts'

it('reports a timeout as one, and gives the next statement a new thread and more time', async () => {
  const clock = new VirtualClock()
  const parser = new StatementParser(clock)
  onTestFinished(() => parser.close())
  const [first, second] = [parser.parse('SELECT 1'), parser.parse('SELECT 2')]
  clock.advance(29_000)
  await expect(first).rejects.toMatchObject({
    code: 'ERR_QUERY_TIMEOUT',
    details: { started: 'no' },
  })
  await expect(second).resolves.toMatchObject({ kind: 'SelectStmt' })
})

it('parses for one database while the statements of another wait', async () => {
  const pool = new ParserPool()
  onTestFinished(() => pool.close())
  const long = `SELECT 1${',1'.repeat(50_000)}`
  const slow = Array.from({ length: 100 }, () => pool.tree('a', long))
  const outcomes = Promise.allSettled(slow)
  await pool.tree('b', 'SELECT 1')
  pool.close()
  expect((await outcomes).at(-1)).toMatchObject({ reason: { code: 'ERR_NOT_SERVING' } })
})
