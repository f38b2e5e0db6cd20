/** The servers of a running node change: by a reload, behind their names, or by a rebuild. */
import { appendFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { freePort } from '../../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

type Place = Pick<TestServer, 'port'>

const at = ({ port }: Place): string => `127.0.0.1:${port}`
const USERS = "SELECT pid FROM pg_stat_activity WHERE usename IN ('node', 'app')"

describe.skipIf(postgresBin === null)('a list of servers that changes', () => {
  let primary: TestServer
  let first: TestServer
  let second: TestServer
  let mesh: TestMesh
  let app: NodeProcess

  const configure = (...servers: Place[]): Promise<void> => {
    const url = `postgres://node@${servers.map(at).join()}/postgres?servers=all`
    const text = `databases:\n  shop: ${url}\n  '*': ${url}&roles=server\n`
    // On a busy machine, round trips differ by more than the default tie.
    return writeFile(join(mesh.folder, 'app.yaml'), `${text}routing: { choice: { tie: 1s } }\n`)
  }
  const reload = async (...servers: Place[]): Promise<string> => {
    await configure(...servers)
    const { stdout, stderr } = await app.rdb(['reload'])
    return stdout + stderr
  }
  const listed = async (database: string): Promise<string[]> =>
    (await app.nodes(database)).nodes.map(({ name }) => name)
  const connect = async (database: string): Promise<pg.Client> => {
    const address = await until('the port', async () => (await app.status()).postgres)
    const user = database === 'shop' ? 'node' : 'app:pw'
    const client = new pg.Client(`postgres://${user}@${address}/${database}`)
    await client.connect()
    onTestFinished(() => client.end())
    return client
  }
  /** Returns a client with an open transaction at the replica. */
  const readAt = (replica: TestServer, database: string): Promise<pg.Client> =>
    until('a transaction at the replica', async () => {
      const client = await connect(database)
      await client.query('BEGIN READ ONLY')
      await client.query(`SELECT * FROM notes AS at_${database}`)
      if ((await replica.sql(`${USERS} AND query LIKE '%at_${database}'`)) !== '') return client
      await client.query('COMMIT')
      return null
    })

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql(`CREATE ROLE node LOGIN SUPERUSER; CREATE ROLE app LOGIN PASSWORD 'pw';
      CREATE TABLE notes (id int); GRANT ALL ON notes TO app`)
    await primary.sql('CREATE DATABASE provider')
    await primary.allow([
      'host provider all 127.0.0.1/32 reject',
      'host all app 127.0.0.1/32 scram-sha-256',
      'host all,replication all 127.0.0.1/32 trust',
    ])
    first = await TestServer.replicaOf(primary)
    second = await TestServer.replicaOf(primary)
    mesh = await TestMesh.create()
    await configure(primary, first)
    app = await mesh.start('app', {
      args: ['--postgres-listen', '127.0.0.1:0', '--drain', '60s'],
      databaseArgs: ['--config', join(mesh.folder, 'app.yaml')],
    })
    await app.ready()
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all([primary, first, second].map((server) => server.remove()))
  })

  it('lets a removed server finish its transactions, and keeps the other connections', async () => {
    const readers = [await readAt(first, 'shop'), await readAt(first, 'postgres')]
    const pinned = await connect('shop')
    await pinned.query('CREATE TEMP TABLE own ()')
    expect(await reload(primary, second)).toBe('Applied: databases.\n')
    for (const database of ['shop', 'postgres'])
      expect(await listed(database)).toEqual([primary, second].map(at))
    await pinned.query('INSERT INTO notes VALUES (1)')
    for (const reader of readers) {
      expect((await reader.query('SELECT * FROM notes')).rowCount).toBe(1)
      await reader.query('COMMIT')
      await reader.query('BEGIN READ ONLY')
      await reader.query('SELECT * FROM notes')
    }
    await expect.poll(() => first.sql(USERS)).toBe('')
    for (const reader of readers) await reader.query('COMMIT')
    await pinned.query('SELECT * FROM own')
  })

  it('takes a server back, also for a new database', async () => {
    await reload(primary, second, first)
    await readAt(first, 'shop')
    await primary.sql('CREATE DATABASE later')
    await connect('later')
    expect(await listed('later')).toEqual([primary, second, first].map(at))
  })

  it('refuses a wrong list, and keeps the old one', async () => {
    const foreign = await TestServer.create()
    onTestFinished(() => foreign.remove())
    await foreign.sql('CREATE ROLE node LOGIN SUPERUSER')
    expect(await reload(primary, { port: await freePort() })).toContain('ECONNREFUSED')
    expect(await reload(primary, foreign)).toContain('another database system')
    expect(await reload(first, second)).toContain('Switch over')
    expect(await listed('shop')).toEqual([primary, second, first].map(at))
  })

  it('passes over a database that refuses the login, until it admits the node', async () => {
    expect((await app.rdb(['db:databases'])).stdout).not.toContain('provider')
    await expect(connect('provider')).rejects.toThrow('takes no connections')
    await primary.allow([
      'host all app 127.0.0.1/32 scram-sha-256',
      'host all,replication all 127.0.0.1/32 trust',
    ])
    await until('a login', () => connect('provider').catch(() => null))
  })

  it('writes to a restored primary only once its replicas are off the list', async () => {
    const backup = await TestServer.replicaOf(primary)
    onTestFinished(() => backup.remove())
    await backup.stop()
    await primary.sql('INSERT INTO notes SELECT generate_series(1, 10000)')
    await primary.stop('fast')
    await rm(join(backup.data, 'standby.signal'))
    await appendFile(join(backup.data, 'postgresql.conf'), `port = ${primary.port}\n`)
    await expect.poll(() => first.sql('SELECT count(*) > 9999 FROM notes')).toBe('t')
    const now = await first.sql('SELECT now()')
    await until(
      'the node to ask again',
      async () => (await first.sql(`${USERS} AND query_start > '${now}'`)) !== '',
    )
    await backup.start()
    const reason = async (): Promise<unknown> => (await app.nodes('shop')).nodes[0]?.statusReason
    await expect.poll(reason).toContain('a replica has commits that it lacks')
    await Promise.all([first.stop(), second.stop()])
    expect(await reason()).toContain('a replica has commits that it lacks')
    await reload(primary)
    await (await connect('shop')).query('INSERT INTO notes VALUES (2)')
  })
})
