import { describe, expect, it } from 'vitest'
import { WorkerStatements } from '../../../src/engines/postgres/statements/worker-statements.ts'
import { Attempt } from '../../../src/postgres-relay/attempt.ts'
import { DeliveryMachine } from '../../../src/postgres-relay/failures/delivery-machine.ts'
import { Request } from '../../../src/postgres-relay/request.ts'
import { SessionTraits } from '../../../src/postgres-relay/session-traits.ts'
import { Current } from '../../../src/postgres-relay/transaction.ts'
import { Waits } from '../../../src/postgres-relay/waits.ts'
import { client } from '../../support/postgres-messages.ts'
import { parsedStatements } from '../../support/statement-kinds.ts'

const wishes = { hints: {}, isExplaining: false }

/** A session whose hints have chosen a replica, or whose block is open on a Citus worker. */
function open({ isSplit = true, isReadOnly = false, isOnWorker = false } = {}) {
  const statements = parsedStatements()
  const taken: string[] = []
  const exchange = {
    translator: { isIdle: !isOnWorker, channels: [] },
    delivery: new DeliveryMachine(),
    current: new Current(),
    traits: new SessionTraits(isReadOnly, () => false),
    backend: {
      ...(isOnWorker ? { link: {}, isOnReplica: true, need: 'member' } : { link: null }),
      take: (need: string) => taken.push(need),
    },
    routes: {
      statements,
      consistency: {},
      handleBegin: () => undefined,
      isSplit,
      workers: () => (isOnWorker ? new WorkerStatements(() => Promise.resolve('t')) : null),
      standsForPrimary: () => false,
      blockObstacle: () => 'hint',
    },
  }
  return async (sql: string) => {
    const request = new Request(client.query(sql), { wishes }, { statements, textOf: () => '' })
    const attempt = new Attempt(request, exchange as never, new Waits(), false)
    const work = attempt.classify()
    await work
    await attempt.acquire()
    return { need: taken.pop(), waits: work !== undefined }
  }
}

describe('where reads and writes go to different servers', () => {
  it.each([
    ['SELECT 1', 'read'],
    ['INSERT INTO t VALUES (1)', 'write'],
    ['BEGIN', 'write'],
    ['BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY', 'write'],
    ['BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'server-and-data'],
    ['BEGIN READ ONLY, READ WRITE', 'write'],
    ['BEGIN /* read only */', 'write'],
    ["SET default_transaction_isolation = 'Serializable'", 'write'],
    ["COMMIT PREPARED 'a'", 'write'],
    ['DECLARE c CURSOR WITH HOLD FOR SELECT 1', 'write'],
    ['BEGIN READ ONLY; DECLARE c CURSOR FOR SELECT 1', 'server-and-data'],
    ['EXECUTE a', 'write'],
    ['SELEC', 'write'],
    ['SHOW transaction_read_only', 'server'],
    ['SELECT pg_is_in_recovery() FROM t', 'server-and-data'],
    ['SHOW app.tenant', 'read'],
    ['SELECT * FROM pg_catalog.pg_stat_activity', 'server'],
    ['SELECT pg_is_in_recovery()', 'server'],
    ["SELECT current_setting('transaction_read_only')", 'server'],
    ["SELECT * FROM t WHERE tenant = current_setting('app.tenant')", 'read'],
    ['START TRANSACTION READ ONLY', 'read'],
    ['SET work_mem = 1000', 'read'],
    ['', 'read'],
    ['COPY t TO STDOUT', 'read'],
    ['COPY (SELECT 1) TO STDOUT (FORMAT csv)', 'read'],
    ['COPY (DELETE FROM t RETURNING 1) TO STDOUT', 'write'],
    ['COPY t FROM STDIN', 'write'],
    ["COPY t TO PROGRAM 'x'", 'write'],
    ['PREPARE a AS SELECT 1', 'write'],
    ['PREPARE a AS INSERT INTO t VALUES (1)', 'write'],
    ['LISTEN news', 'write'],
    ['SET a.b = 1; DELETE FROM t', 'write'],
    ['COMMIT; DELETE FROM t', 'write'],
    ['SELECT 1; SELECT 2;', 'read'],
  ])('%s: %s', async (sql, need) => {
    expect(await open()(sql)).toMatchObject({ need })
  })

  it('a known statement needs no waiting', async () => {
    const classify = open()
    expect(await classify('SELECT 1')).toEqual({ need: 'read', waits: true })
    expect(await classify('SELECT 1')).toEqual({ need: 'read', waits: false })
  })
})

it.each([
  [false, 'write'],
  [true, 'read'],
])('one server for all looks at nothing (read-only user: %s)', async (isReadOnly, need) => {
  expect(await open({ isSplit: false, isReadOnly })('SELECT 1')).toEqual({ need, waits: false })
})

it('a block on a Citus worker takes no DDL after the overload that moved it has ended', async () => {
  const classify = open({ isSplit: false, isOnWorker: true })
  expect(await classify('CREATE TABLE t (a int)')).toMatchObject({ need: 'write' })
  expect(await classify('SELECT 1')).toMatchObject({ need: 'member' })
})
