/** A violated constraint is reported as PostgreSQL reports it, whatever letters its names have. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sqlIdentifier } from '../../../src/sql/quoting.ts'
import { SampleNode, sampleDatabases } from '../../support/processes/sample-node.ts'

const WORDS = ['plain', 'Имя', '名前', 'größe é', 'a, b: c', `say "hi".it's \\`]

let sample: SampleNode
const clients = new Map<string, pg.Client>()

beforeAll(async () => {
  sample = await SampleNode.start()
  for (const database of sampleDatabases) {
    const client = new pg.Client({ host: sample.host, port: sample.port, user: 'mesh', database })
    await client.connect()
    clients.set(database, client)
  }
})

afterAll(async () => {
  await Promise.all([...clients.values()].map((client) => client.end()))
  await sample.stop()
})

async function define(sql: string): Promise<void> {
  for (const client of clients.values()) await client.query(sql)
}

/** Expects the fields of each database's error, and the same wording of both. */
async function expectViolation(sql: string, fields: object, hasDetail = true): Promise<void> {
  const wordings = []
  for (const [database, client] of clients) {
    const error = await client.query(sql).catch((thrown: unknown) => thrown)
    const { code, table, column, constraint, message, detail } = error as pg.DatabaseError
    expect.soft({ code, table, column, constraint }, `${database}: ${sql}`).toMatchObject(fields)
    wordings.push({ message, detail: hasDetail ? detail : null })
  }
  expect.soft(wordings[0], sql).toEqual(wordings.at(-1))
}

describe('constraints without names', () => {
  it.each(WORDS.map((word) => word.toLowerCase()))('names constraints of %s', async (word) => {
    const [parent, child, id, up] = ['p', 'c', 'id', 'up'].map((end) => sqlIdentifier(word + end))
    await define(`CREATE TABLE ${parent} (${id} int PRIMARY KEY CHECK (${id} > 0));
      CREATE TABLE ${child} (${up} int REFERENCES ${parent} (${id}));
      INSERT INTO ${parent} VALUES (1); INSERT INTO ${child} VALUES (1)`)
    const key = { code: '23503', table: `${word}c`, constraint: `${word}c_${word}up_fkey` }
    await expectViolation(`INSERT INTO ${child} VALUES (2)`, key)
    await expectViolation(`DELETE FROM ${parent}`, key)
    const primary = { code: '23505', table: `${word}p`, constraint: `${word}p_pkey` }
    await expectViolation(`INSERT INTO ${parent} VALUES (1)`, primary)
    await expectViolation(`INSERT INTO ${parent} VALUES (2), (2)`, primary)
    const check = { code: '23514', table: `${word}p`, constraint: `${word}p_${word}id_check` }
    await expectViolation(`INSERT INTO ${parent} VALUES (0)`, check, false)
  })
})

describe('constraints with names', () => {
  it.each(WORDS)('names constraints of %s', async (word) => {
    const name = (end: string): string => sqlIdentifier(`${word} ${end}`)
    const named = (end: string): string => `CONSTRAINT ${name(end)}`
    const [parent, child, a, b] = [name('P'), name('C'), name('a'), name('b')]
    await define(`CREATE TABLE ${parent} (id serial PRIMARY KEY, ${a} text NOT NULL,
        ${b} int ${named('check')} CHECK (${b} > 0), ${named('pair')} UNIQUE (${a}, ${b}));
      CREATE TABLE ${child} (${a} text, ${b} int,
        ${named('up')} FOREIGN KEY (${a}, ${b}) REFERENCES ${parent} (${a}, ${b}));
      CREATE UNIQUE INDEX ${name('one')} ON ${child} (${b});
      INSERT INTO ${parent} VALUES (1, 'x, y: z', 1), (2, 'w', 2);
      INSERT INTO ${child} VALUES ('x, y: z', 1)`)
    const ofParent = (code: string, constraint: string): object => ({
      code,
      table: `${word} P`,
      constraint: word + constraint,
    })
    const add = `INSERT INTO ${parent} VALUES`
    await expectViolation(`${add} (1, 'v', 3)`, ofParent('23505', ' P_pkey'))
    await expectViolation(`${add} (3, 'x, y: z', 1)`, ofParent('23505', ' pair'))
    await expectViolation(
      `UPDATE public.${parent} SET ${a} = 'x, y: z', ${b} = 1 WHERE id = 2`,
      ofParent('23505', ' pair'),
    )
    await expectViolation(`${add} (3, 'v', 0)`, ofParent('23514', ' check'), false)
    const notNull = { code: '23502', table: `${word} P`, column: `${word} a` }
    await expectViolation(`${add} (3, NULL, 1)`, notNull, false)
    const index = { code: '23505', table: `${word} C`, constraint: `${word} one` }
    await expectViolation(`INSERT INTO ${child} VALUES ('x, y: z', 1)`, index)
    const key = { code: '23503', table: `${word} C`, constraint: `${word} up` }
    await expectViolation(`INSERT INTO ${child} VALUES ('v', 9)`, key)
    await expectViolation(`DELETE FROM ${parent}`, key)
  })

  it('names a key whose column has been renamed', async () => {
    await define(`CREATE TABLE r (id serial PRIMARY KEY, a int UNIQUE, b int, UNIQUE (b, id));
      INSERT INTO r VALUES (1, 1, 1); ALTER TABLE r RENAME a TO ä; ALTER TABLE r RENAME id TO n`)
    await expectViolation('INSERT INTO r VALUES (1, 2, 2)', { constraint: 'r_pkey' })
    await expectViolation('INSERT INTO r VALUES (2, 1, 2)', { constraint: 'r_a_key' })
  })
})
