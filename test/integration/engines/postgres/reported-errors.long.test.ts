/** What people read of a PostgreSQL server's errors, at the node beside it and at another one. */
import { rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { faultOf } from '../../../../src/engines/copy-faults.ts'
import { connect } from '../../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

describe.skipIf(postgresBin === null)('errors of a PostgreSQL server', () => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  let beside: NodeProcess
  let entry: NodeProcess
  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(
      'CREATE TABLE people (id int PRIMARY KEY); INSERT INTO people VALUES (1); CREATE SEQUENCE taken; CREATE VIEW next AS SELECT nextval($$taken$$) AS n',
    )
    replica = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    beside = await mesh.start('beside', {
      databaseArgs: ['--db', `users=${primary.url()}`, '--db', `gone=${primary.url('missing')}`],
    })
    const seeds = (await beside.ready()).tcpMultiaddrs.slice(0, 1)
    entry = await mesh.start('entry', {
      seeds,
      databaseArgs: ['--db', `users=${replica.url()}`],
    })
    await entry.ready()
    await mesh.untilAllSee([beside, entry])
  })
  afterAll(async () => {
    await mesh.stop()
    await replica.remove()
    await primary.remove()
  })

  it('have their detail, and a next step that fits', async () => {
    for (const node of [beside, entry]) {
      const { stderr } = await node.rdb(['db:query', 'users', 'INSERT INTO people VALUES (1)'])
      expect(stderr).toContain('duplicate key value violates unique constraint "people_pkey"')
      expect(stderr).toContain('detail: Key (id)=(1) already exists.')
      expect(stderr).toContain('ON CONFLICT')
    }
  })

  it('point at the position in the text that was sent', async () => {
    const sql = "SELECT '😀',\n  nowhere FROM people"
    const { stderr } = await entry.rdb(['db:query', 'users', sql])
    expect(stderr).toMatch(/^line 2: {3}nowhere FROM people\n {10}\^/m)
  })

  it('say why a database cannot be had, wherever it is asked for', async () => {
    for (const node of [beside, entry])
      for (const sql of ['SELECT 1', 'DELETE FROM people'])
        // Which databases of a peer are ready is known some seconds after its start.
        await until(`${node.name} to say why`, async () => {
          const { code, stderr } = await node.rdbHere(['db:query', 'gone', sql])
          return code === 3 && stderr.includes('database "missing" does not exist')
        })
  })

  it('do not come of a view that writes, asked beside a replica', async () => {
    await until('the primary to be known', async () =>
      (await entry.nodes('users')).nodes.some(({ role }) => role === 'primary'),
    )
    for (const expected of ['{"n":1}\n', '{"n":2}\n'])
      expect((await entry.rdb(['db:query', 'users', 'SELECT n FROM next'])).stdout).toBe(expected)
  })

  it('tell the faults of a copy from those of the statement, also at a peer', async () => {
    await primary.sql('CREATE DATABASE broken')
    await primary.sql('ALTER DATABASE broken SET temp_file_limit = 0')
    const sql = (text: string): Promise<string> => primary.sql(text, 'broken')
    const fileOf = async (name: string): Promise<string> =>
      join(primary.data, (await sql(`SELECT pg_relation_filepath('${name}')`)).trim())
    for (const name of ['lost', 'garbled', 'cut'])
      await sql(`CREATE TABLE ${name} AS SELECT generate_series(1, 5000) AS id`)
    // The server writes a new index past its cache, and so does VACUUM FULL with a table.
    await sql('VACUUM FULL lost, garbled')
    await sql('CREATE INDEX by_id ON cut (id)')
    await sql('CHECKPOINT')
    const [lost, garbled, index] = [
      await fileOf('lost'),
      await fileOf('garbled'),
      await fileOf('by_id'),
    ]
    await primary.stop('fast')
    await rm(lost)
    await writeFile(garbled, Buffer.alloc(8192, 0x77))
    await truncate(index, 16_384)
    await primary.start()
    const registered = await beside.rdb(['db:register', 'broken', primary.url('broken')])
    expect(registered).toMatchObject({ code: 0 })
    await until(
      'a read',
      async () => (await entry.rdb(['db:query', 'broken', 'SELECT 1'])).code === 0,
    )

    for (const { dataDir } of [beside, entry]) {
      const client = await connect({ dataDir })
      onTestFinished(() => client.close())
      const faultIn = (text: string): Promise<unknown> =>
        client.query(text, { database: 'broken' }).then(() => 'answered', faultOf)
      expect(await faultIn('SELECT count(*) FROM lost')).toBe('damaged')
      expect(await faultIn('SELECT count(*) FROM garbled')).toBe('damaged')
      expect(await faultIn('SELECT id FROM cut WHERE id = 4999')).toBe('damaged')
      expect(await faultIn('SELECT count(*) FROM generate_series(1, 1000000)')).toBe('no-disk')
      expect(await faultIn('SELECT * FROM nowhere')).toBeNull()
      expect(await faultIn('SELECT 1 / 0')).toBeNull()
    }
  })
})
