/** `roles=server` at the node of a primary, at that of its replica, and at one without a copy. */
import { execFile } from 'node:child_process'
import { pbkdf2Sync } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { hmac, sha256 } from '../../../../src/engines/postgres/connections/scram-keys.ts'
import { writeVerifier } from '../../../../src/servers/postgres/login/scram.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../loopback-certificate.ts'

const NODES = ['primary', 'replica', 'entry'] as const
type Node = (typeof NODES)[number]

const PASSWORDS: Readonly<Record<string, string>> = {
  app: 'secret-of-app',
  ann: 'secret-of-änn',
  bob: 'secret-of-bob',
  closed: 'secret-of-closed',
  full: 'secret-of-full',
}
const SCHEMA = `
CREATE ROLE app LOGIN PASSWORD '${PASSWORDS['app']}';
CREATE ROLE ann LOGIN PASSWORD '${PASSWORDS['ann']}';
CREATE ROLE closed LOGIN PASSWORD '${PASSWORDS['closed']}';
CREATE ROLE full_role LOGIN CONNECTION LIMIT 0 PASSWORD '${PASSWORDS['full']}';
CREATE ROLE trusted LOGIN;
CREATE ROLE rejected LOGIN;
CREATE ROLE carol LOGIN PASSWORD 'first';
SET password_encryption = md5;
CREATE ROLE bob LOGIN PASSWORD '${PASSWORDS['bob']}';
REVOKE CONNECT ON DATABASE postgres FROM PUBLIC;
GRANT CONNECT ON DATABASE postgres TO app, ann, bob, carol, trusted, full_role;
CREATE TABLE notes (owner name DEFAULT current_user, body text);
INSERT INTO notes VALUES ('ann', 'of ann'), ('bob', 'of bob');
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON notes USING (owner = current_user);
GRANT SELECT, UPDATE ON notes TO ann;
GRANT SELECT ON notes TO bob;
CREATE TABLE notes_for_all AS SELECT 1 AS n;
GRANT SELECT ON notes_for_all TO PUBLIC;
CREATE TABLE salaries AS SELECT 1 AS amount;
GRANT SELECT ON salaries TO app`
const HBA = [
  'host all mesh 127.0.0.1/32 trust',
  'host replication mesh 127.0.0.1/32 trust',
  'hostssl all trusted 127.0.0.1/32 trust',
  'hostssl all rejected 127.0.0.1/32 reject',
  'hostssl all bob 127.0.0.1/32 md5',
  'hostssl all all 127.0.0.1/32 scram-sha-256',
]
const WHERE = 'SELECT current_user AS role, inet_server_port() AS port, body FROM notes'

/** SASLprep forbids the emoji, so PostgreSQL leaves the whole password as it is. */
const UNPREPARED = 'secret-of-\uFF21\u{1F600}'

describe.skipIf(postgresBin === null).each(['in clear', 'by SCRAM'])('roles=server, %s', (way) => {
  let primary: TestServer
  let replica: TestServer
  let mesh: TestMesh
  const nodes = {} as Record<Node, NodeProcess>
  const ports = {} as Record<Node, number>
  const clients: pg.Client[] = []

  beforeAll(async () => {
    primary = await TestServer.create(['max_connections = 30'])
    await primary.sql(SCHEMA)
    if (way === 'by SCRAM') await primary.sql('GRANT SELECT ON pg_shadow TO app')
    await primary.allow(HBA, { certificate: CERTIFICATE, key: CERTIFICATE_KEY })
    replica = await TestServer.replicaOf(primary, ['max_connections = 30'])
    mesh = await TestMesh.create()
    const file = async (name: string, text: string): Promise<string> => {
      await writeFile(join(mesh.folder, name), text, { mode: 0o600 })
      return join(mesh.folder, name)
    }
    // The file has a password for every role, which no client may profit from.
    const lines = Object.entries(PASSWORDS).map(([user, password]) => `*:*:*:${user}:${password}\n`)
    const passfile = await file('pgpass', lines.join(''))
    const args = [
      ...['--postgres-listen', '127.0.0.1:0', '--log-level', 'debug'],
      ...['--latency-threshold', '60s'],
      ...['--postgres-tls-cert', await file('tls.crt', CERTIFICATE)],
      ...['--postgres-tls-key', await file('tls.key', CERTIFICATE_KEY)],
    ]
    const at = ({ port }: TestServer): string[] => {
      const url = `postgres://app@127.0.0.1:${port}/postgres?sslmode=require&connections=2&passfile=${passfile}`
      // The replica's node lacks the parameter for the database `half`.
      const half = port === primary.port ? `${url}&roles=server` : url
      return ['--db', `shop=${url}&roles=server&channel_binding=prefer`, '--db', `half=${half}`]
    }
    nodes.primary = await mesh.start('primary', { args, databaseArgs: at(primary) })
    const seeds = (await nodes.primary.ready()).tcpMultiaddrs.slice(0, 1)
    nodes.replica = await mesh.start('replica', { seeds, args, databaseArgs: at(replica) })
    nodes.entry = await mesh.start('entry', { seeds, args, databaseArgs: [] })
    for (const node of NODES) {
      await nodes[node].ready()
      await nodes[node].drill(10, 10)
      const address = await until('the address', async () => (await nodes[node].status()).postgres)
      ports[node] = Number(address.split(':')[1])
    }
    await mesh.untilAllSee(Object.values(nodes))
    for (const node of NODES) await untilWritable(node)
  })
  afterEach(async () => {
    await Promise.all(clients.splice(0).map((client) => client.end()))
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all([primary.remove(), replica.remove()])
  })

  async function logIn(node: Node, user: string, config: pg.ClientConfig = {}) {
    const client = new pg.Client({
      host: '127.0.0.1',
      port: ports[node],
      database: 'shop',
      user,
      password: PASSWORDS[user] ?? 'unknown',
      ssl: { ca: CERTIFICATE, servername: 'localhost' },
      ...config,
    })
    const notices: string[] = []
    client.on('error', () => undefined)
    client.on('notice', ({ message = '' }) => notices.push(message))
    await client.connect()
    clients.push(client)
    const row = async (sql: string) => (await client.query<Record<string, unknown>>(sql)).rows[0]
    return { client, notices, row }
  }

  async function untilWritable(node: Node): Promise<void> {
    await until(`a write at ${node}`, () =>
      logIn(node, 'ann')
        // Only a login that has succeeded is in the list.
        .then(({ client }) =>
          client.query('UPDATE notes SET body = body').finally(() => clients.pop()?.end()),
        )
        .catch(() => false),
    )
  }

  async function psql(node: Node, user: string, env: Record<string, string>): Promise<string> {
    const url = `postgres://${user}@127.0.0.1:${ports[node]}/shop?sslmode=require`
    const args = ['-X', '-w', '-At', '-c', 'SELECT current_user', url]
    const ran = await promisify(execFile)(join(postgresBin ?? '', 'psql'), args, { env })
    return ran.stdout + ran.stderr
  }

  const sessionsOf = async (server: TestServer, user: string): Promise<number> =>
    Number(await server.sql(`SELECT count(*) FROM pg_stat_activity WHERE usename = '${user}'`))

  describe.each(NODES)('at the node %s', (node) => {
    it('applies the grants and row-level security of each role', async () => {
      const [ann, bob] = [await logIn(node, 'ann'), await logIn(node, 'bob')]
      expect((await ann.client.query(WHERE)).rows).toMatchObject([{ role: 'ann', body: 'of ann' }])
      expect((await bob.client.query(WHERE)).rows).toMatchObject([{ role: 'bob', body: 'of bob' }])
      expect((await ann.client.query('UPDATE notes SET body = body')).rowCount).toBe(1)
      await expect(bob.row('UPDATE notes SET body = body')).rejects.toMatchObject({ code: '42501' })
      await expect(ann.row('SELECT * FROM salaries')).rejects.toMatchObject({ code: '42501' })
      expect([ann.notices, bob.notices]).toEqual([[], []])
    })

    it("offers no way to the node's role", async () => {
      const { row } = await logIn(node, 'ann')
      for (const sql of ['SET ROLE app', 'SET SESSION AUTHORIZATION app'])
        await expect(row(sql)).rejects.toMatchObject({ code: '42501' })
      const resets = ['RESET ROLE', 'RESET SESSION AUTHORIZATION', 'DISCARD ALL']
      for (const sql of [...resets, "SET reedbase.route = 'prefer-remote'"]) {
        await row(sql)
        expect(await row('SELECT current_user, session_user')).toEqual({
          current_user: 'ann',
          session_user: 'ann',
        })
      }
      // A login that has to wait for a connection gets the refusal with its first statement.
      await expect(
        logIn(node, 'ann', { options: '-c role=app' }).then(({ row }) => row('SELECT 1')),
      ).rejects.toMatchObject({
        code: '42501',
      })
    })

    it.each([
      ['ann', 'wrong', '28P01', 'password authentication failed for user "ann"'],
      ['bob', 'wrong', '28P01', 'password authentication failed for user "bob"'],
      ['app', 'wrong', '28P01', 'password authentication failed for user "app"'],
      ['nobody', 'wrong', '28P01', 'password authentication failed for user "nobody"'],
      ['rejected', 'wrong', '28000', 'pg_hba.conf rejects connection'],
      ['closed', PASSWORDS['closed'], '42501', 'permission denied for database "postgres"'],
      ['full_role', PASSWORDS['full'], '53300', 'too many connections for role "full_role"'],
    ])("passes on the server's refusal of %s", async (user, password, code, message) => {
      await expect(logIn(node, user, { password })).rejects.toMatchObject({
        severity: 'FATAL',
        code,
        message: expect.stringContaining(message) as string,
      })
    })

    it('treats psql as the server does', async () => {
      expect(await psql(node, 'ann', { PGPASSWORD: PASSWORDS['ann'] ?? '' })).toBe('ann\n')
      await expect(psql(node, 'ann', {})).rejects.toThrow('no password supplied')
      await expect(psql(node, 'ann', { PGPASSWORD: 'wrong' })).rejects.toThrow(
        'FATAL:  password authentication failed for user "ann"',
      )
    })

    it("asks for a password in clear only where it cannot use the server's verifier", async () => {
      const bound = { PGCHANNELBINDING: 'require', PGPASSWORD: PASSWORDS['ann'] ?? '' }
      const outcomeOf = (user: string): Promise<string> =>
        psql(node, user, bound).catch((error: Error) => error.message)
      const isScram = way === 'by SCRAM'
      expect(await outcomeOf('ann')).toMatch(isScram ? /^ann\n$/ : 'channel binding required')
      expect(await outcomeOf('nobody')).toMatch(
        isScram ? 'authentication failed' : 'channel binding',
      )
      expect(await outcomeOf('bob')).toMatch('channel binding required')
    })

    it.each([UNPREPARED, 'secret-of-\u2168\u00AD'])('takes the password %j', async (password) => {
      await primary.sql(`ALTER ROLE carol PASSWORD '${password}'`)
      expect(await psql(node, 'carol', { PGPASSWORD: password })).toBe('carol\n')
    })

    it('cancels a statement', async () => {
      const { client, row } = await logIn(node, 'ann')
      const outcome = row('SELECT pg_sleep(30)').catch((error: unknown) => error)
      const sleeping = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
      await until(
        'the statement',
        async () => (await primary.sql(sleeping)) + (await replica.sql(sleeping)),
      )
      const key = client as unknown as { processID: number; secretKey: number }
      const packet = Buffer.from('\0\0\0\x10\x04\xd2\x16.xxxxyyyy', 'latin1')
      packet.writeInt32BE(key.processID, 8)
      packet.writeInt32BE(key.secretKey, 12)
      const socket = connect(ports[node], '127.0.0.1').resume()
      socket.write(packet)
      await once(socket, 'close')
      expect(await outcome).toMatchObject({ code: '57014' })
    })

    it('keeps the state of a session, and its notifications', async () => {
      const [{ client, row }, bob] = [await logIn(node, 'ann'), await logIn(node, 'bob')]
      await row("SET app.tenant = '7'")
      await row('LISTEN news')
      await row('CREATE TEMP TABLE mine AS SELECT 1 AS id')
      const notified = once(client, 'notification')
      await bob.row("NOTIFY news, 'hello'")
      expect(await notified).toMatchObject([{ payload: 'hello' }])
      expect(await row("SELECT id, current_setting('app.tenant') AS tenant FROM mine")).toEqual({
        id: 1,
        tenant: '7',
      })
    })

    it('checks a changed password at the next login, and keeps the open session', async () => {
      await primary.sql("ALTER ROLE carol PASSWORD 'first'")
      const { row } = await logIn(node, 'carol', { password: 'first' })
      await row('NOTIFY news')
      await primary.sql("ALTER ROLE carol PASSWORD 'second'")
      await expect(logIn(node, 'carol', { password: 'first' })).rejects.toMatchObject({
        code: '28P01',
      })
      await logIn(node, 'carol', { password: 'second' })
      await row("SET reedbase.route = 'prefer-remote'")
      expect(await row('SELECT current_user')).toEqual({ current_user: 'carol' })
      await row('NOTIFY news')
    })

    it('runs as the role also where a node lacks the parameter', async () => {
      const { row } = await logIn(node, 'ann', { database: 'half' })
      expect(await row(WHERE)).toMatchObject({ role: 'ann' })
    })
  })

  it('lets a trusted role in only from the host of the node beside the server', async () => {
    expect(await psql('primary', 'trusted', {})).toBe('trusted\n')
    await expect(logIn('entry', 'trusted')).rejects.toMatchObject({
      code: '28000',
      message: expect.stringContaining('checks no password') as string,
    })
  })

  it("keeps a trusted role's reads at the local replica, since no peer admits the role", async () => {
    const { row } = await logIn('replica', 'trusted')
    const withPassword = await logIn('replica', 'ann')
    const where = 'SELECT inet_server_port() AS port FROM notes_for_all'
    await nodes.replica.drill(99)
    try {
      await until(
        'a moved read',
        async () => (await withPassword.row(where))?.['port'] === primary.port,
      )
      await row("SET reedbase.route = 'prefer-remote'")
      for (let turn = 0; turn < 3; turn++) expect(await row(where)).toEqual({ port: replica.port })
    } finally {
      await nodes.replica.drill(10, 10)
    }
  })

  it('takes a verifier with many iterations', async () => {
    const salt = Buffer.from('0123456789abcdef')
    const salted = pbkdf2Sync('many', salt, 150_000, 32, 'sha256')
    const keys = {
      storedKey: sha256(hmac(salted, 'Client Key')),
      serverKey: hmac(salted, 'Server Key'),
    }
    await primary.sql(
      `ALTER ROLE carol PASSWORD '${writeVerifier({ iterations: 150_000, salt, ...keys })}'`,
    )
    expect(await psql('entry', 'carol', { PGPASSWORD: 'many' })).toBe('carol\n')
    await primary.sql("ALTER ROLE carol PASSWORD 'second'")
    await until('the replica', () => logIn('replica', 'carol', { password: 'second' }))
  })

  it('refuses a role whose password has expired', async () => {
    await primary.sql("CREATE ROLE late LOGIN PASSWORD 'unknown' IN ROLE ann")
    await logIn('primary', 'late')
    await primary.sql("ALTER ROLE late VALID UNTIL '2000-01-01'")
    for (const node of NODES)
      await expect(logIn(node, 'late')).rejects.toMatchObject({ code: '28P01' })
  })

  it('does not let a lagging replica accept an old password', async () => {
    await replica.sql('SELECT pg_wal_replay_pause()')
    try {
      await primary.sql("ALTER ROLE carol PASSWORD 'third'")
      await expect(logIn('replica', 'carol', { password: 'second' })).rejects.toMatchObject({
        code: '28P01',
      })
      const { row } = await logIn('replica', 'carol', { password: 'third' })
      expect(await row('SELECT current_user')).toEqual({ current_user: 'carol' })
      // A new session's first read sees what was committed through its node.
      await (await logIn('replica', 'ann')).row("UPDATE notes SET body = 'new'")
      expect(await (await logIn('replica', 'ann')).row(WHERE)).toMatchObject({ body: 'new' })
    } finally {
      await primary.sql("UPDATE notes SET body = 'of ' || owner")
      await replica.sql('SELECT pg_wal_replay_resume()')
    }
  })

  it('moves reads under overload, without a login for each', async () => {
    const { row } = await logIn('primary', 'ann')
    await nodes.primary.drill(99)
    try {
      await until('a moved read', async () => (await row(WHERE))?.['port'] === replica.port)
      const backends = new Set<unknown>()
      for (let turn = 0; turn < 10; turn++) {
        backends.add(
          (await row('UPDATE notes SET body = body RETURNING pg_backend_pid()'))?.[
            'pg_backend_pid'
          ],
        )
        expect(await row(WHERE)).toMatchObject({ role: 'ann', body: 'of ann' })
      }
      expect(backends.size).toBe(1)
    } finally {
      await nodes.primary.drill(10, 10)
    }
  })

  it.each(['primary', 'entry'] as const)('pools the connections of roles at %s', async (node) => {
    const users = Array.from({ length: 60 }, (_, index) => (index % 2 === 0 ? 'ann' : 'bob'))
    const seen = await Promise.all(
      users.map(async (user) => {
        const { row } = await logIn(node, user, { database: 'half' })
        await row('BEGIN')
        const own = await row(WHERE)
        await row('COMMIT')
        return own?.['body']
      }),
    )
    expect(seen).toEqual(users.map((user) => `of ${user}`))
    expect((await sessionsOf(primary, 'ann')) + (await sessionsOf(primary, 'bob'))).toBeLessThan(25)
    await expect(logIn(node, 'ann', { database: 'half', password: 'x' })).rejects.toMatchObject({
      code: '28P01',
    })
    const sql = 'SELECT current_user, amount FROM salaries'
    expect((await nodes.primary.rdb(['db:query', 'half', sql])).stdout).toContain('app')
  })

  it("shares the connections that a role's own limit allows", async () => {
    await primary.sql("CREATE ROLE few LOGIN CONNECTION LIMIT 2 PASSWORD 'unknown' IN ROLE ann")
    const sessions = await Promise.all(Array.from({ length: 6 }, () => logIn('primary', 'few')))
    for (const { row } of sessions) await row('NOTIFY news')
  })

  it('logs idle sessions in again after a restart of the server', async () => {
    const sessions = await Promise.all(NODES.map((node) => logIn(node, 'ann')))
    for (const { row } of sessions) await row('UPDATE notes SET body = body')
    await primary.stop('fast')
    await until('a login at the replica', () => logIn('replica', 'bob').catch(() => false))
    await primary.start()
    for (const node of NODES) await untilWritable(node)
    for (const { row } of sessions)
      expect(await row('UPDATE notes SET body = body RETURNING owner')).toEqual({ owner: 'ann' })
  })

  it("hides a role's statements from a client that only gives its name", async () => {
    await (await logIn('primary', 'ann')).row("SELECT 'of ann', 'password=secret-of-ann'")
    const statements = "SELECT max(sql) AS sql FROM queries WHERE sql LIKE 'SELECT ''of ann%'"
    const { stdout } = await nodes.primary.rdb(['db:query', 'reedbase', statements])
    expect(stdout).toContain("'of ann', 'password=***'")
    const stranger = await logIn('primary', 'ann', { database: 'reedbase', password: 'wrong' })
    expect(await stranger.row(statements)).toEqual({ sql: null })
  })

  it('needs no user of the mesh, but keeps the limits of one with the same name', async () => {
    const added = await nodes.primary.rdb(['users:add', 'ann', '--read-only'], {
      stdin: 'of the mesh\n',
    })
    expect(added.code).toBe(0)
    await expect(logIn('primary', 'ann', { password: 'of the mesh' })).rejects.toMatchObject({
      code: '28P01',
    })
    const ann = await logIn('primary', 'ann')
    await expect(ann.row('UPDATE notes SET body = body')).rejects.toMatchObject({ code: '42501' })
    expect(await (await logIn('primary', 'bob')).row(WHERE)).toMatchObject({ role: 'bob' })
    await expect(logIn('primary', 'trusted')).rejects.toMatchObject({ code: '28000' })
  })

  it('has logged no password, and met no bug', async () => {
    for (const node of NODES) {
      expect(await nodes[node].log()).not.toContain('secret-of')
      expect((await nodes[node].status()).counters['unexpectedErrors']).toBe(0)
    }
  })
})
