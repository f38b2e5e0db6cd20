import { describe, expect, it } from 'vitest'
import type { ClientRights } from '../../../../../src/query-protocol/core/client-rights.ts'
import { SessionAccess } from '../../../../../src/servers/postgres/relay/session-access.ts'
import { StatementAccess } from '../../../../../src/servers/postgres/relay/statement-access.ts'
import type { Access } from '../../../../../src/engines/engine.ts'

const READER: ClientRights = { client: 'reader', databases: 'all', writes: false }

/** Knows SELECT and INSERT. */
const statements = (): StatementAccess =>
  new StatementAccess((sql) => {
    if (sql.includes(';')) return Promise.reject(new Error('one statement at a time'))
    return Promise.resolve(/^\s*select/i.test(sql) ? 'read' : 'write')
  })

function open({ isSplit = true, rights = null as ClientRights | null } = {}): {
  find(sql: string): Promise<Access>
  fits(sql: string): boolean
  readonly access: SessionAccess
  readonly clock: { nowMs(): number; now: number }
} {
  const clock = {
    now: 1e6,
    nowMs(): number {
      return this.now
    },
  }
  const access = new SessionAccess({
    source: { isSplit: () => isSplit, statements: statements() },
    rights,
    clock,
    textsOf: (messages) => [messages.toString()],
  })
  return {
    access,
    clock,
    find: (sql) => access.find(Buffer.from(sql), true),
    fits: (sql) => access.fits(Buffer.from(sql), true),
  }
}

describe('where reads and writes go to different servers', () => {
  it.each([
    ['SELECT 1', 'read'],
    ['INSERT INTO t VALUES (1)', 'write'],
    ['BEGIN', 'write'],
    ['BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY', 'read'],
    ['START TRANSACTION READ ONLY', 'read'],
    ['SET work_mem = 1000', 'read'],
    ['', 'read'],
    ['COPY t TO STDOUT', 'read'],
    ['COPY (SELECT 1) TO STDOUT (FORMAT csv)', 'read'],
    ['COPY (DELETE FROM t RETURNING 1) TO STDOUT', 'write'],
    ['COPY t FROM STDIN', 'write'],
    ["COPY t TO PROGRAM 'x'", 'write'],
    ['PREPARE a AS SELECT 1', 'read'],
    ['PREPARE a AS INSERT INTO t VALUES (1)', 'write'],
    ['LISTEN news', 'write'],
    ['SET a.b = 1; DELETE FROM t', 'write'],
    ['COMMIT; DELETE FROM t', 'write'],
    ['SELECT 1; SELECT 2;', 'read'],
  ])('%s: %s', async (sql, access) => {
    expect(await open().find(sql)).toBe(access)
  })

  it('a known statement needs no waiting', async () => {
    const { access, fits, find } = open()
    expect(fits('SELECT 1')).toBe(false)
    access.use(await find('SELECT 1'))
    expect(fits('SELECT 1')).toBe(true)
    expect(fits('BEGIN')).toBe(false)
    expect(access.fits(Buffer.from('DELETE FROM t'), false)).toBe(true)
  })

  it('reads follow a write to the primary for some seconds', async () => {
    const { access, clock, find } = open()
    access.use(await find('DELETE FROM t'))
    access.handleIdle()
    clock.now += 1_000
    expect(await find('SELECT 1')).toBe('write')
    access.handleIdle()
    clock.now += 4_500
    expect(await find('SELECT 1')).toBe('read')
  })
})

it('one server for all looks at nothing', async () => {
  const { fits, find } = open({ isSplit: false })
  expect(fits('DELETE FROM t')).toBe(true)
  expect(await find('SELECT 1')).toBe('write')
})

describe('a user who may only read', () => {
  it.each([
    'DELETE FROM t',
    'SELECT 1; DELETE FROM t',
    'SET default_transaction_read_only = off',
    'SET TRANSACTION READ WRITE',
    'BEGIN READ WRITE',
    'BEGIN; SET TRANSACTION READ WRITE; INSERT INTO t VALUES (1); COMMIT',
    'BEGIN; SET TRANSACTION READ WRITE',
    'SET TRANSACTION READ/* */WRITE',
    'COMMIT; DELETE FROM t',
    'BEGIN; /* ; */ DELETE FROM t; COMMIT',
    "SELECT 'a\\'' ; DELETE FROM t; --'",
    "SELECT '\\'; SELECT ' ; DELETE FROM t; --'",
  ])('is refused %s', async (sql) => {
    const { fits, find } = open({ isSplit: false, rights: READER })
    expect(fits(sql)).toBe(false)
    await expect(find(sql)).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  })

  it.each([
    'SELECT is_read_only FROM t',
    'BEGIN',
    'COMMIT',
    'SET search_path = a',
    'BEGIN; SELECT 1; COMMIT;',
    'SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL;',
  ])('may send %s', async (sql) => {
    expect(await open({ isSplit: false, rights: READER }).find(sql)).toBe('read')
  })
})
