import { afterAll, describe, expect, it } from 'vitest'
import { CitusMember } from '../../../../src/engines/postgres/citus.ts'
import { StatementClassifier } from '../../../../src/engines/postgres/statements/classifier.ts'
import { WorkerStatements } from '../../../../src/engines/postgres/statements/worker-statements.ts'

const ID = '0a1b2c3d-0000-4000-8000-00000000000a'

describe('a Citus server', () => {
  it('learns its cluster from the first server, once that answers', async () => {
    const answers = [null, ID]
    const member = new CitusMember(
      () => Promise.resolve(answers.shift() ?? null),
      () => undefined,
    )
    const after = async (row: string[] | undefined): Promise<unknown> => {
      await member.handleRow('7', row)
      return member.membership
    }
    expect(await after(['2', '0', 'f'])).toEqual({ id: 'unknown', group: 2 })
    expect(await after(['2', '0', 'f'])).toEqual({ id: ID, group: 2 })
    expect(await after(['2', '0', 'f'])).toEqual({ id: ID, group: 2 })
    // The worker has lost its metadata, and then the extension.
    expect(await after(['2', '0', 't'])).toEqual({ id: 'unknown', group: 2 })
    expect(await after(undefined)).toBeNull()
  })
})

describe('a worker whose catalog approves of every name', () => {
  const classifier = new StatementClassifier()
  afterAll(() => classifier.close())
  const fits = async (sql: string, answer: string | null = 't'): Promise<boolean | null> =>
    await new WorkerStatements(() => Promise.resolve(answer)).fit(await classifier.formsOf(sql))

  it.each([
    'SELECT count(*) FROM orders',
    'WITH gone AS (DELETE FROM orders RETURNING id) SELECT * FROM gone',
    "BEGIN; SET LOCAL work_mem = '8MB'; UPDATE orders SET n = 1; COMMIT",
  ])('runs %s', async (sql) => {
    expect(await fits(sql)).toBe(true)
    expect(await fits(sql, 'f')).toBe(false)
    expect(await fits(sql, null)).toBeNull()
  })

  it.each([
    '/* SELECT */ CREATE TABLE t (a int)',
    'SELECT 1; TRUNCATE orders',
    'SELECT id INTO copied FROM orders',
    "SELECT 'orders'::regclass",
    'WITH notes AS (SELECT * FROM notes) TABLE notes',
    'WITH notes AS (SELECT 1) INSERT INTO notes TABLE notes',
    "SELECT nextval('ids')",
    'SELECT pg_advisory_xact_lock(1)',
    'PREPARE one AS SELECT 1',
    'NOTIFY news',
    'CALL tidy()',
  ])('leaves %s to the coordinator', async (sql) => {
    expect(await fits(sql)).toBe(false)
  })
})
