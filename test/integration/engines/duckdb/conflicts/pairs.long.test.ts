/** Every pair of ways to change a row, in two concurrent transactions. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openWritable, type Writable } from './writable.ts'

const ROWS = 1_200
const fill = `INSERT INTO t (id, u, a, b) SELECT i, i, 0, 0 FROM range(${ROWS}) r(i)`
const COLUMNS = 'a INTEGER, b INTEGER, c INTEGER NOT NULL DEFAULT 0, l INTEGER[]'
const KEYED = `CREATE TABLE t (id INTEGER PRIMARY KEY, u INTEGER UNIQUE, ${COLUMNS})`

const TABLES = {
  'no key': [`CREATE TABLE t (id INTEGER, u INTEGER, ${COLUMNS})`, fill],
  keys: [KEYED, fill],
  'a foreign key': [
    `CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent FROM range(${2 * ROWS})`,
    `CREATE TABLE t (id INTEGER PRIMARY KEY, u INTEGER REFERENCES parent, ${COLUMNS})`,
    fill,
  ],
  'a table that refers to it': [KEYED, fill, 'CREATE TABLE child (t INTEGER REFERENCES t (id))'],
}

const TRIGGERS = [
  'CREATE TABLE pokes (id INTEGER)',
  `CREATE TRIGGER poke AFTER INSERT ON pokes REFERENCING NEW TABLE AS added FOR EACH STATEMENT
    UPDATE t SET a = a + 1 WHERE id IN (SELECT id FROM added)`,
  `CREATE TABLE owners AS SELECT i AS id FROM range(${ROWS}) r(i)`,
  `CREATE TRIGGER cascade_ AFTER DELETE ON owners REFERENCING OLD TABLE AS gone FOR EACH STATEMENT
    DELETE FROM t WHERE id IN (SELECT id FROM gone)`,
]

const merge = 'MERGE INTO t USING (SELECT $1 AS k) ON id = k WHEN MATCHED THEN'
const upsert = 'INSERT INTO t (id) VALUES ($1) ON CONFLICT (id) DO UPDATE SET a = t.a + 1'
const KINDS = {
  'an UPDATE': 'UPDATE t SET a = a + 1 WHERE id = $1',
  'an UPDATE of another column': 'UPDATE t SET b = b + 1 WHERE id = ?',
  'an UPDATE to NULL': 'UPDATE t SET a = NULL WHERE id = $1',
  'an UPDATE of a NOT NULL column': 'UPDATE t SET c = c + 1 WHERE id = $1',
  'an UPDATE with RETURNING': 'UPDATE t SET a = a + 1 WHERE id = $1 RETURNING a',
  'an UPDATE of a key': `UPDATE t SET u = u + ${ROWS} WHERE id = $1`,
  'an UPDATE of a list': 'UPDATE t SET l = list_append(l, 1) WHERE id = $1',
  'a DELETE': 'DELETE FROM t WHERE id = $1',
  'an upsert': upsert,
  'an upsert with RETURNING': `${upsert} RETURNING a`,
  'a MERGE that updates': `${merge} UPDATE SET a = a + 1`,
  'a MERGE that deletes': `${merge} DELETE`,
  'a trigger': 'INSERT INTO pokes VALUES ($1)',
  'a cascade': 'DELETE FROM owners WHERE id = $1',
}

type Statement = [sql: string, parameters: number[]]
type Schedule = (first: Statement, second: Statement) => Promise<boolean[]>

describe.each(Object.entries(TABLES))('a table with %s', (table, definition) => {
  const kinds = Object.entries(KINDS).filter(
    ([, sql]) => table !== 'no key' || !sql.includes(upsert),
  )
  let database: Writable
  let nextId = 0
  beforeAll(async () => {
    database = await openWritable([...definition, ...TRIGGERS], { waits: false })
  })
  afterAll(() => database.close())

  /** Returns which of the two transactions have committed. */
  const SCHEDULES: Record<string, Schedule> = {
    async 'the first commits first'(first, second) {
      const [one, two] = [await database.begin(), await database.begin()]
      await one.run(...first)
      await two.run(...second)
      return [await one.commit(), await two.commit()]
    },
    async 'the second commits first'(first, second) {
      const [one, two] = [await database.begin(), await database.begin()]
      await one.run(...first)
      await two.run(...second)
      return [await two.commit(), await one.commit()].reverse()
    },
    async 'the first is a single statement after the snapshot of the second'(first, second) {
      const two = await database.begin()
      await database.run(...first)
      await two.run(...second)
      return [true, await two.commit()]
    },
  }

  it.each(kinds)(
    '%s keeps every other change from its row, and from no other',
    async (_, first) => {
      const schedules = Object.entries(SCHEDULES)
      for (const [at, [kind, second]] of kinds.entries()) {
        for (const [schedule, run] of schedules) {
          const row = [nextId++]
          const committed = await run([first, row], [second, row])
          expect(committed, `${kind}; ${schedule}`).toEqual([true, false])
        }
        const [, run] = schedules[at % schedules.length] as [string, Schedule]
        // Such a table is updated in place, so its writers wait for each other.
        const isByTable =
          table === 'a table that refers to it' &&
          [first, second].some((sql) => !sql.includes('DELETE'))
        expect(await run([first, [nextId++]], [second, [nextId++]]), kind).toEqual([
          true,
          !isByTable,
        ])
      }
    },
  )
})
