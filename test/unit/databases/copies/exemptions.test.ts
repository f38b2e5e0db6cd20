import { expect, it } from 'vitest'
import { exemptionOf } from '../../../../src/databases/copies/exemptions.ts'
import { parsedStatements } from '../../../support/statement-kinds.ts'

const statements = parsedStatements()
const BLOCKS = {
  none: { isOpen: false, hasSnapshot: false, isReadCommitted: false },
  unknown: { isOpen: true, hasSnapshot: false, isReadCommitted: false },
  'read committed': { isOpen: true, hasSnapshot: false, isReadCommitted: true },
  'with a snapshot': { isOpen: true, hasSnapshot: true, isReadCommitted: false },
}

it.each([
  ['none', 'BEGIN READ ONLY; SET a.b = 1; SHOW search_path; SAVEPOINT s', 'reads-nothing'],
  ['unknown', 'FETCH 1 FROM c; ROLLBACK TO s; COMMIT', 'reads-nothing'],
  ['none', 'SELECT pg_is_in_recovery()', 'reads-nothing'],
  ['read committed', 'DEALLOCATE a', 'reads-nothing'],
  ['unknown', 'SELECT pg_is_in_recovery()', 'if-read-committed'],
  ['unknown', 'DEALLOCATE a', 'if-read-committed'],
  ['none', 'BEGIN READ ONLY; SELECT pg_is_in_recovery()', 'if-read-committed'],
  ['none', 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_is_in_recovery()', null],
  ['read committed', 'COMMIT; BEGIN; SELECT pg_is_in_recovery()', null],
  ['with a snapshot', 'SELECT * FROM t; COMMIT', 'same-snapshot'],
  ['with a snapshot', 'COMMIT; SELECT * FROM t', null],
  ['with a snapshot', 'COMMIT AND CHAIN; SELECT pg_is_in_recovery()', null],
  ['read committed', 'SELECT 1', 'reads-nothing'],
  ...[
    'SELECT 1 FROM t',
    'SELECT (TABLE t)',
    'SELECT f()',
    "WITH t AS (SELECT * FROM t WHERE a = current_setting('a.b')) TABLE t",
    "SELECT current_setting('a.b') FROM t, (WITH t AS (SELECT 1) TABLE t) AS s",
    "WITH a AS (TABLE t), t AS (SELECT 1) SELECT current_setting('a.b') FROM a",
    'CALL p()',
    'DO $$$$',
    'EXECUTE a',
    'LOCK t',
    'SELEC',
  ]
    .concat(
      'DECLARE c CURSOR FOR SELECT 1',
      'COPY t TO STDOUT',
      "SELECT set_config('a.b', '', true)",
    )
    .map((sql) => ['read committed', sql, null] as const),
] as const)('block: %s; %s: %s', async (block, sql, exemption) => {
  const kinds = await statements.find([sql])
  expect(exemptionOf({ named: kinds, run: kinds }, BLOCKS[block])).toBe(exemption)
})
