/** `pg` and `postgres`, the clients for Node, with both kinds of database. */
import pg from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { SampleNode, sampleDatabases } from '../../../../support/processes/sample-node.ts'

let sample: SampleNode
beforeAll(async () => {
  sample = await SampleNode.start()
})
afterAll(async () => {
  await sample.stop()
})

const TENTH = { id: 10, amount: '12.50', paid: true, note: null }

describe.each(sampleDatabases)('with the database %s', (database) => {
  it('pg', async () => {
    const { host, port } = sample
    const pool = new pg.Pool({ host, port, database, user: 'mesh', max: 4 })
    const sql = 'SELECT id, amount, paid, note FROM orders WHERE id = $1'
    expect((await pool.query(sql, [10])).rows).toEqual([TENTH])
    const many = await Promise.all(
      Array.from({ length: 20 }, (_, at) =>
        pool.query<{ id: number }>({ name: 'order', text: sql, values: [at + 1] }),
      ),
    )
    expect(many.map(({ rows }) => rows[0]?.id)).toEqual(Array.from(many, (_, at) => at + 1))
    const client = await pool.connect()
    await client.query('BEGIN')
    const changed = await client.query('UPDATE orders SET note = $1 WHERE id < 3', ['changed'])
    expect(changed.rowCount).toBe(2)
    await client.query('ROLLBACK')
    client.release()
    expect((await pool.query('SELECT note FROM orders WHERE id = 1')).rows).toEqual([
      { note: 'order 1' },
    ])
    await expect(pool.query('SELECT missing FROM orders')).rejects.toMatchObject({ code: '42703' })
    await pool.end()
  })

  it('postgres', async () => {
    const sql = postgres({
      host: sample.host,
      port: sample.port,
      database,
      username: 'mesh',
      max: 4,
    })
    expect([...(await sql`SELECT id, amount, paid, note FROM orders WHERE id = ${10}`)]).toEqual([
      TENTH,
    ])
    let sum = 0
    for await (const rows of sql`SELECT id FROM orders ORDER BY id`.cursor(100))
      for (const { id } of rows) sum += id as number
    expect(sum).toBe(500_500)
    const added = sql.begin(async (transaction) => {
      const people = [
        { id: 61, name: 'Barbara' },
        { id: 62, name: 'Donald' },
      ]
      expect((await transaction`INSERT INTO customers ${transaction(people)}`).count).toBe(2)
      throw new Error('roll back')
    })
    await expect(added).rejects.toThrow('roll back')
    expect(await sql`SELECT id FROM customers WHERE id > 60`).toHaveLength(0)
    await expect(sql`SELECT missing FROM orders`).rejects.toMatchObject({ code: '42703' })
    await sql.end()
  })
})

it('describes a PIVOT by its data, and never mislabels its columns later', async () => {
  const { host, port } = sample
  const sql = postgres({ host, port, database: sampleDatabases[0], username: 'mesh', max: 1 })
  const pivot = () => sql`PIVOT votes ON word USING max(n)`
  await sql`CREATE TABLE votes AS SELECT 'yes' AS word, 1 AS n`
  expect((await pivot().describe()).columns).toMatchObject([{ name: 'yes' }])
  expect([...(await pivot())]).toEqual([{ yes: 1 }])
  await sql`UPDATE votes SET word = 'no'`
  await expect(pivot()).rejects.toMatchObject({ code: '0A000' })
  await sql.end()
})
