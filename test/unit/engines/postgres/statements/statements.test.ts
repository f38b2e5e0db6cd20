import { afterAll, describe, expect, it } from 'vitest'
import { StatementClassifier } from '../../../../../src/engines/postgres/statements/classifier.ts'
import type { StoredObject } from '../../../../../src/engines/postgres/statements/code-map.ts'
import { StatementParser } from '../../../../../src/engines/postgres/statements/statement-parser.ts'
import { Savepoints } from '../../../../../src/engines/postgres/connections/savepoints.ts'
import { traceOf } from '../../../../../src/engines/postgres/statements/statement-policy.ts'
import { codeQueryOf } from '../../../../support/statement-kinds.ts'
import { runsOf } from '../../../../support/sweeps.ts'

const objects: StoredObject[] = [
  ['volatile', 'writes', null],
  ['volatile', 'random', null],
]
const known = new StatementClassifier(codeQueryOf(() => objects))
const alone = new StatementClassifier()
const open: Array<{ close(): void }> = [known, alone]
afterAll(() => {
  for (const each of open) each.close()
})

describe('statements for PostgreSQL', () => {
  it('are reads by form and by what they call', async () => {
    for (const [sql, access] of [
      ['SELECT 1', 'read'],
      ['SELECT f(a) FROM t', 'read'],
      ['SELECT random()', 'read'],
      ['SELECT writes()', 'write'],
      ['SELECT 1 WHERE EXISTS (SELECT s.writes())', 'write'],
      ['SELECT * FROM t FOR SHARE', 'write'],
      ['WITH x AS (UPDATE t SET a = 1 RETURNING a) SELECT * FROM x', 'write'],
      ['SELECT 1 INTO t', 'write'],
      ['EXPLAIN SELECT 1', 'read'],
      ['EXPLAIN ANALYZE INSERT INTO t VALUES (1)', 'write'],
      ['MERGE INTO t USING s ON true WHEN MATCHED THEN DELETE', 'write'],
      ['CREATE TABLE t (a int)', 'write'],
      ['CREATE TABLE t AS SELECT 1', 'write'],
      ['REFRESH MATERIALIZED VIEW v', 'write'],
      ['CALL p()', 'write'],
      ["DO 'x'", 'write'],
      ['NOTIFY x', 'write'],
    ] as const)
      expect([sql, (await known.inspect(sql)).access]).toEqual([sql, access])
  })

  it('do not rely on a check that began before their function was defined', async () => {
    const code = codeQueryOf(() => objects)
    const [asked, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const slow = new StatementClassifier(async (sql) => {
      const value = await code(sql)
      asked.resolve()
      await answer.promise
      return value
    })
    open.push(slow)
    await slow.savepointOf('SELECT newest()')
    const earlier = slow.inspect('TABLE t')
    await asked.promise
    objects.push(['volatile', 'newest', null])
    setImmediate(answer.resolve)
    expect((await slow.inspect('SELECT newest()')).access).toBe('write')
    await earlier
  })

  it('of a read-only client call only usual functions while the check fails', async () => {
    const code = codeQueryOf(() => objects)
    let isUp = true
    const flaky = new StatementClassifier(async (sql) => (isUp ? await code(sql) : null))
    open.push(flaky)
    await flaky.checkHarmless('SELECT mine()')
    isUp = false
    await expect(flaky.checkHarmless('SELECT later()')).rejects.toMatchObject({
      code: 'ERR_FORBIDDEN',
    })
    await flaky.checkHarmless('SELECT now()')
  })

  it('without a catalog only the usual functions are reads', async () => {
    expect((await alone.inspect('SELECT count(*), pg_catalog.lower(a) FROM t')).access).toBe('read')
    expect((await alone.inspect('SELECT mine(a) FROM t')).access).toBe('write')
    expect((await alone.inspect('SELECT other.count(a) FROM t')).access).toBe('write')
  })

  it('are refused when they do not parse, are several, or belong to a session', async () => {
    for (const sql of [
      '',
      ' -- x',
      ';',
      'SELEC 1',
      'SELECT 1; SELECT 2',
      'BEGIN',
      'COMMIT',
      'SET x = 1',
      'RESET ALL',
      'PREPARE p AS SELECT 1',
      'EXECUTE p',
      'LISTEN x',
      'COPY t FROM STDIN',
      'COPY t TO PROGRAM $$x$$',
      'DECLARE c CURSOR FOR SELECT 1',
      'DISCARD ALL',
      'LOCK t',
      'CREATE TEMP TABLE t (a int)',
      'SELECT 1 INTO TEMP t',
      'ALTER SYSTEM SET x = 1',
    ]) {
      await expect(known.inspect(sql), sql).rejects.toMatchObject({
        code: 'ERR_SQL',
        details: { started: 'no' },
      })
    }
    await expect(known.inspect('SET x TO +')).rejects.toMatchObject({
      details: { position: 10 },
      nextStep: expect.not.stringContaining('$1') as string,
    })
    await expect(known.inspect('SELECT ? AS x')).rejects.toMatchObject({
      code: 'ERR_SQL',
      nextStep: expect.stringContaining('$1, $2') as string,
    })
  })

  it('may need a session within a transaction, where their traces are known', async () => {
    for (const sql of [
      'SET x = 1',
      'SELECT pg_advisory_lock(1)',
      'LISTEN x',
      'CREATE TEMP TABLE t (a int)',
    ])
      expect([sql, traceOf((await known.inspect(sql, true)).facts) !== null]).toEqual([sql, true])
    for (const sql of [
      'SET LOCAL x = 1',
      'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
      'SELECT pg_advisory_xact_lock(1)',
      'FETCH 1 FROM c',
      'LOCK t',
      'CREATE TEMP TABLE t (a int) ON COMMIT DROP',
      'CREATE TEMP TABLE t ON COMMIT DROP AS SELECT 1',
    ])
      expect([sql, traceOf((await known.inspect(sql, true)).facts) !== null]).toEqual([sql, false])
    const { facts } = await known.inspect('ROLLBACK TO SAVEPOINT "A"', true)
    expect(facts.savepoint).toEqual({ step: 'return', name: 'A' })
    for (const sql of ['COMMIT', 'ROLLBACK', "PREPARE TRANSACTION 'x'", 'COPY t TO STDOUT'])
      await expect(known.inspect(sql, true), sql).rejects.toMatchObject({ code: 'ERR_SQL' })
    const savepoints = new Savepoints()
    for (const name of ['a', 'b', 'a', 'c']) savepoints.handle({ step: 'set', name })
    savepoints.handle({ step: 'return', name: 'a' })
    expect(savepoints.latest).toBe('a')
    savepoints.handle({ step: 'release', name: 'a' })
    expect(savepoints.latest).toBe('b')
  })

  it('tables are named as written, without the names of WITH', async () => {
    await known.inspect(
      'WITH w AS (SELECT * FROM a) SELECT * FROM w JOIN s."B" b ON EXISTS (SELECT FROM c)',
    )
    expect(
      [
        ...known.tablesOf(
          'WITH w AS (SELECT * FROM a) SELECT * FROM w JOIN s."B" b ON EXISTS (SELECT FROM c)',
        ),
      ].sort(),
    ).toEqual(['a', 'c', 's.B'])
    await known.inspect('INSERT INTO t SELECT 1')
    expect([known.tablesOf('INSERT INTO t SELECT 1'), known.tablesOf('never seen')]).toEqual([
      ['t'],
      [],
    ])
  })

  it('those that overflow the parser cost one thread each and not the parser', async () => {
    const parser = new StatementParser()
    open.push(parser)
    const deep = `SELECT 1${'+1'.repeat(12_000)}`
    for (let round = 0; round < runsOf(30); round++)
      await expect(parser.parse(deep)).rejects.toMatchObject({ code: 'ERR_QUERY_TOO_LARGE' })
    expect(parser.replaced).toBe(runsOf(30))
    await expect(parser.parse('SELECT 1')).resolves.toMatchObject({ kind: 'SelectStmt' })
    await expect(
      parser.parse(`SELECT ${Array.from({ length: 70_000 }, (_, n) => `c${n}`).join()}`),
    ).rejects.toMatchObject({ code: 'ERR_QUERY_TOO_LARGE' })
    const waiting = [parser.parse('SELECT 2'), parser.parse('SELECT 3')]
    parser.close()
    for (const each of waiting)
      await expect(each).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
  })
})
