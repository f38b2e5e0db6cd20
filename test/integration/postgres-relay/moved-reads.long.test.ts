/** Reads at a replica with PostgreSQL's defaults get what the primary would give. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { createNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { RawClient } from '../../support/processes/relay-server.ts'
import { client as wire } from '../../support/postgres-messages.ts'
import { WireSession } from '../../support/wire-session.ts'

const PORT = 'SELECT inet_server_port() AS v'
const SCHEMA = `CREATE TABLE notes AS SELECT 1 AS n, now() AS at;
  CREATE TABLE noise AS
    SELECT string_agg(md5(n::text), '') AS text FROM generate_series(1, 120000) AS n GROUP BY n % 4000;
  CREATE FUNCTION enter() RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.n', '7', false)$$;
  CREATE FUNCTION export(c refcursor) RETURNS refcursor STABLE LANGUAGE plpgsql AS $$
    BEGIN OPEN c FOR SELECT 7 AS v, text FROM noise; RETURN c; END$$;
  CREATE VIEW recent AS SELECT now() AS seen FROM notes LIMIT 1`
const TIMES = `SELECT now(), pg_catalog.transaction_timestamp(), CURRENT_TIMESTAMP(2), localtime,
  current_time, localtimestamp::text, current_date, 'é now()' AS current_user`
const LARGE = `${PORT}, repeat('x', 1000) FROM generate_series(1, 3000)`

describe.skipIf(postgresBin === null)('moved reads', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  const nodes = new Map<string, { node: Awaited<ReturnType<typeof createNode>>; port: number }>()

  async function start(name: string, url: string | null, cpuPercent = 10) {
    const [port, dataDir] = [await freePort(), join(folder, name)]
    const node = await createNode({
      ...{ name, dataDir, listen: '127.0.0.1:0', latencyThreshold: '60s', overloadDwell: '0ms' },
      seeds: nodes.get('first')?.node.tcpMultiaddrs.slice(0, 1) ?? [],
      postgres: { listen: `127.0.0.1:${port}` },
      databases: url === null ? {} : { shop: url },
    })
    nodes.set(name, { node, port })
    const drill = { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 900_000 } as const
    await callControlOnce({ dataDir }, drill)
  }

  const portOf = (name: string) => nodes.get(name)!.port

  async function connectTo(name: string) {
    const login = { host: '127.0.0.1', port: portOf(name), database: 'shop', user: 'mesh' }
    const client = new pg.Client({ ...login, types: { getTypeParser: () => String } })
    const warnings: unknown[] = []
    client.on('notice', ({ message }) => warnings.push(message))
    await client.connect()
    onTestFinished(() => client.end())
    const ask = async (sql: string) =>
      Number([await client.query<{ v: string }>(sql)].flat().at(-1)?.rows[0]?.v)
    /** Repeats the steps until they leave the session on the replica. */
    const onReplica = (...steps: string[]) =>
      until('a read on the replica', async () => {
        for (const sql of steps) await ask(sql)
        const isThere = (await ask(PORT)) === replica.port
        if (!isThere && steps.length > 0) await ask('ROLLBACK')
        return isThere
      })
    return { client, ask, onReplica, warnings }
  }

  async function fallBehind(sql = 'UPDATE notes SET n = n + 1') {
    await replica.sql('SELECT pg_wal_replay_pause()')
    onTestFinished(async () => void (await replica.sql('SELECT pg_wal_replay_resume()')))
    await expect.poll(() => replica.isReplayPaused()).toBe(true)
    await primary.sql(sql)
  }

  async function setFeedback(value: string) {
    await replica.sql(`ALTER SYSTEM SET hot_standby_feedback = ${value}`)
    await replica.sql('SELECT pg_reload_conf()')
  }

  beforeAll(async () => {
    primary = await TestServer.create(['autovacuum = off'])
    await primary.sql(SCHEMA)
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-moved-reads-'))
    await start('first', primary.url(), 99)
    await start('second', replica.url())
    const hosts = `127.0.0.1:${replica.port},127.0.0.1:${primary.port}`
    await start('list', `postgres://mesh@${hosts}/postgres?servers=all&connections=8`)
    await start('tunnel', null)
  })
  afterAll(async () => {
    await Promise.all([...nodes.values()].map(({ node }) => node.stop('test')))
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true, force: true })
  })

  describe.each(['list', 'tunnel'])('through a %s', (way) => {
    const run = (sql: string) => [wire.parse(sql), wire.bind(), wire.execute()]
    const COPY = 'COPY notes FROM STDIN'

    it.each([
      ['a block', [], '0'],
      ['a preparation', [wire.parse('TABLE notes'), wire.describeStatement(), wire.flush()], '0'],
      ['a COPY', [wire.query(COPY)], '0'],
      ['a COPY without its last Sync', [...run(COPY), wire.sync(), wire.copyDone()], '0'],
      ['a COMMIT without a Sync', run('COMMIT'), '1'],
    ])('free their locks when the client leaves in %s', async (_, messages, kept) => {
      const { client, ask } = await connectTo(way)
      const socket = Object.assign(client.connection.stream, { allowHalfOpen: true })
      client.on('error', () => undefined) // The test ends the connection.
      await ask('BEGIN; INSERT INTO notes VALUES (-1)')
      socket.removeAllListeners('data').resume()
      socket.write(Buffer.concat([...messages, wire.terminate()]))
      const count = `SET lock_timeout = '3s'; LOCK notes;
        WITH gone AS (DELETE FROM notes WHERE n = -1 RETURNING n) SELECT count(*) FROM gone`
      const answer = await primary.sql(count).finally(() => socket.destroy())
      expect(answer.split('\n').at(-1)).toBe(kept)
    })

    it.each([[[]], [['BEGIN']], [['BEGIN READ ONLY']]])(
      'go to the primary if they are large, after %j',
      async (steps) => {
        const { client, onReplica } = await connectTo(way)
        await onReplica(...steps)
        const { rows } = await client.query<{ v: string }>(`${LARGE} AS "after ${steps.join()}"`)
        expect(rows.map(({ v }) => +v)).toEqual(Array(3000).fill(primary.port))
      },
    )

    it('go to the primary if they are long, and start there until one is short', async () => {
      const { ask, onReplica } = await connectTo(way)
      const sleeping = (there: number, here: number) =>
        `${PORT}, pg_sleep(CASE inet_server_port() WHEN ${replica.port} THEN ${there} ELSE ${here.toFixed(1)} END)`
      await onReplica()
      expect(await ask(sleeping(600, 0.6))).toBe(primary.port)
      const running = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
      await until('the end at the replica', async () => (await replica.sql(running)) === '0')
      await onReplica()
      expect(await ask(sleeping(0, 0))).toBe(primary.port)
      await until('its return', async () => (await ask(sleeping(0, 0))) === replica.port)
    })

    it('of the library go to the primary if they are large or long', async () => {
      const places = async (count: number, more = '1') => {
        const sql = `SELECT pg_is_in_recovery() AS moved, text, ${more} FROM noise LIMIT ${count}`
        const result = await nodes.get(way)!.node.query(sql, { database: 'shop' })
        const rows = await collect(result.rows())
        expect(new Set(rows.map(({ text }) => text)).size).toBe(count)
        return [...new Set(rows.map(({ moved }) => (moved ? 'replica' : 'primary')))]
      }
      await until('a moved read', async () => (await places(400)).join() === 'replica')
      expect(await places(4000)).toEqual(['primary'])
      expect(await places(1, 'pg_sleep(600 * pg_is_in_recovery()::int)::text')).toEqual(['primary'])
    })

    it.each([
      ['a SHOW', (ask: (sql: string) => unknown) => ask('SHOW work_mem')],
      ['lag', () => fallBehind()],
      ['a change of the schema', () => primary.sql(`ALTER TABLE notes ADD ${way} int`)],
      ['a restart', () => replica.stop('immediate').then(() => replica.start())],
    ])('keep the now() of a read-only transaction after %s', async (_, disturb) => {
      const { client, ask, onReplica, warnings } = await connectTo(way)
      const queries = [
        { text: TIMES },
        { text: `${TIMES}, $1::int`, values: [1] },
        { text: `${TIMES}, $1::int`, values: [2], name: 'times' },
      ]
      const times = async () => {
        const results = []
        for (const query of queries) results.push(await client.query(query))
        return results.map(({ fields, rows }): unknown => ({ fields, rows }))
      }
      await ask("SET reedbase.consistency = 'strong'; SET TIME ZONE 'Asia/Kolkata'")
      await onReplica('BEGIN READ ONLY', 'SELECT count(*) FROM notes WHERE at < now()')
      const before = await times()
      await disturb(ask)
      expect(await times()).toEqual(before)
      expect(await ask(PORT)).toBe(primary.port)
      await expect(ask('SELECT now(), missing')).rejects.toMatchObject({ position: '15' })
      expect(await ask('ROLLBACK; SELECT (now() = statement_timestamp())::int AS v')).toBe(1)
      expect((await times()).at(-1)).not.toEqual(before.at(-1))
      expect(warnings).toEqual([])
    })

    describe('with rows left in the unnamed portal', () => {
      const WRITE = [
        wire.parse('UPDATE notes SET n = n + 1', 'write'),
        wire.bind({ portal: 'write', statement: 'write' }),
        wire.execute('write'),
        wire.sync(),
      ]
      const fetch = (rows = 0) => [wire.describePortal(), wire.execute('', rows), wire.sync()]

      async function openPortal(sql: string, resultFormats: number[] = [], at = portOf(way)) {
        const session = await WireSession.open(at, at === primary.port ? 'postgres' : 'shop')
        onTestFinished(() => session.close())
        await until('a block at the replica', async () => {
          const [port] = await session.require(`BEGIN; ${PORT}`)
          if (at === primary.port || port === String(replica.port)) return true
          await session.require('ROLLBACK')
          return false
        })
        await session.send(wire.parse(sql), wire.bind({ resultFormats }), ...fetch(1))
        return session
      }

      it.each([[0], [1]])('keep them after a write, in the format %i', async (format) => {
        const sql = `SELECT g AS "${way} ${format}", NULLIF(g, 3)::text, ROW(g, '"\\'), '' AS é,
          (SELECT max(n) FROM notes) FROM generate_series(1, 5) AS g`
        async function play(at: number) {
          const session = await openPortal(sql, [format], at)
          await session.send(...WRITE)
          const answers = [await session.send(...fetch(2)), await session.send(...fetch())]
          return [...answers, await session.ask('ROLLBACK')]
        }
        expect(await play(portOf(way))).toEqual(await play(primary.port))
      })

      it('keep the snapshot of those rows', async () => {
        const session = await openPortal(`${PORT}, n AS ${way} FROM notes, generate_series(1, 2)`)
        const before = await primary.sql('SELECT n FROM notes')
        await primary.sql('UPDATE notes SET n = n + 1')
        await session.send(...WRITE)
        const { values } = await session.send(...fetch())
        expect(values.map(String)).toEqual([String(replica.port), before])
      })

      it('fail a fetch if they are too many, and then begin at the primary', async () => {
        const sql = `${PORT} FROM generate_series(1, 20000) AS ${way}`
        const first = await openPortal(sql)
        expect((await first.send(...WRITE)).error).toBeUndefined()
        expect((await first.send(...fetch())).error).toMatch(/^40001 .* more rows/)
        await first.require('ROLLBACK')
        const second = await openPortal(sql)
        await second.send(...WRITE)
        expect((await second.send(...fetch())).values).toHaveLength(19_999)
      })

      it('leave them alone if the client prepares a write, and then runs it', async () => {
        const session = await openPortal(`SELECT pg_sleep(600 * generate_series(0, 1)) AS ${way}`)
        await session.send(wire.parse(`UPDATE notes SET n = n RETURNING 1`, 'write'), wire.sync())
        const open = "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'"
        expect(await replica.sql(open)).toBe('1')
        const answer = await session.send(wire.bind({ statement: 'write' }), ...fetch())
        expect(answer.values.map(String)).toEqual(['1'])
      })
    })

    it('can be cancelled by pg_backend_pid(), also while others share the pool', async () => {
      const { ask, onReplica } = await connectTo(way)
      await onReplica()
      const pid = await ask('SELECT pg_backend_pid() AS v')
      const others = await Promise.all(Array.from({ length: 12 }, () => connectTo(way)))
      await Promise.all(
        others.map((other) => other.ask('BEGIN READ WRITE; SELECT pg_sleep(0.2); END')),
      )
      expect(await ask(PORT)).toBe(primary.port)
      const answer = ask('SELECT pg_sleep(600)').catch((error: unknown) => error)
      const cancel = `SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE pid = ${pid} AND wait_event = 'PgSleep'`
      await until('the cancel', async () => (await primary.sql(cancel)) === 't')
      expect(await answer).toMatchObject({ code: '57014' })
    })

    it('show their server and process in the table of clients', async () => {
      await (await connectTo(way)).onReplica('BEGIN READ ONLY')
      const open = "WHERE state = 'idle in transaction'"
      const sql = `SELECT server, server_pid::text AS pid FROM clients ${open}`
      const result = await nodes.get('first')!.node.query(sql, { database: 'reedbase' })
      expect(await collect(result.rows())).toEqual([
        {
          server: way === 'list' ? `127.0.0.1:${replica.port}` : 'second',
          pid: await replica.sql(`SELECT pid FROM pg_stat_activity ${open}`),
        },
      ])
    })
  })

  it.each(['TABLE recent', 'SELECT * FROM now()', "SELECT 'now'::timestamptz"])(
    'leave before a now() that could not be kept: %s',
    async (sql) => {
      const { ask, onReplica } = await connectTo('list')
      await onReplica('BEGIN READ ONLY')
      await ask(sql)
      expect(await ask(PORT)).toBe(primary.port)
    },
  )

  it('set a savepoint at a replica before a broken prepared statement fails', async () => {
    const session = await WireSession.open(nodes.get('list')!.port, 'shop')
    onTestFinished(() => session.close())
    await session.require('BEGIN READ WRITE; ALTER TABLE notes ADD brief int')
    await session.send(wire.parse('SELECT brief FROM notes', 'a'), wire.sync())
    await until('a block at the replica', async () => {
      await session.require('ROLLBACK')
      await session.require(
        'BEGIN /*+ rdb: prefer-remote */ ISOLATION LEVEL REPEATABLE READ READ ONLY',
      )
      return (await session.require(PORT))[0] === String(replica.port)
    })
    const savepoint = [wire.parse('SAVEPOINT s'), wire.bind(), wire.execute()]
    const broken = [wire.bind({ statement: 'a' }), wire.execute(), wire.sync()]
    expect((await session.send(...savepoint, ...broken)).error).toMatch(/^42703/)
    expect(await session.require('ROLLBACK TO s; SELECT 1')).toEqual(['1'])
  })

  it('warn if a view sees a second now(), and avoid that from then on', async () => {
    const { ask, onReplica, warnings } = await connectTo('list')
    await onReplica('BEGIN READ ONLY; SELECT now()')
    for (const sql of ['SHOW work_mem', 'TABLE recent', 'COMMIT']) await ask(sql)
    expect(warnings).toEqual([expect.stringContaining('a later now()')])
    await onReplica('BEGIN READ ONLY')
    expect(await ask(`${PORT}, now()`)).toBe(primary.port)
  })

  it.each([
    [[], 'SELECT enter()', "SELECT current_setting('app.n') AS v, text FROM noise"],
    [['BEGIN READ ONLY'], "SELECT export('c')", 'FETCH ALL c'],
  ])('keep for a large read what a function has left: %j %s', async (steps, call, read) => {
    const { ask, onReplica } = await connectTo('list')
    await onReplica(...steps)
    await ask(call)
    expect(await ask(read)).toBe(7)
  })

  it('keep nobody out of the pool for a known process', async () => {
    await (await connectTo('list')).ask('SELECT pg_backend_pid()')
    for (let open = 0; open < 6; open++)
      expect(await (await connectTo('list')).ask(`BEGIN READ WRITE; ${PORT}`)).toBe(primary.port)
  })

  describe('in a session that hinders the questions of the node', () => {
    beforeAll(() =>
      primary.sql(
        'CREATE ROLE plain; CREATE TABLE jobs (id serial); GRANT ALL ON jobs, jobs_id_seq TO plain',
      ),
    )
    const ZONE = "SET TIME ZONE 'Europe/Oslo'"
    const SHOWN = "SELECT current_setting('TimeZone') AS v"

    it('keep their settings and timeouts, however slow those questions are', async () => {
      const { client, ask, onReplica, warnings } = await connectTo('list')
      await onReplica()
      await ask(`${ZONE}; SET lock_timeout = '90s'; SET statement_timeout = 1`)
      // Each statement of the client may meet its own timeout.
      const write = `INSERT INTO jobs DEFAULT VALUES RETURNING concat_ws(' ', current_setting('TimeZone'),
        current_setting('lock_timeout'), current_setting('statement_timeout')) AS v`
      let shown: unknown
      await until('a write', async () => {
        shown = await client.query<{ v: string }>(write).then(
          ({ rows }) => rows[0]?.v,
          (error: pg.DatabaseError) => error.code,
        )
        return shown !== '57014'
      })
      expect([shown, ...warnings]).toEqual(['Europe/Oslo 90s 1ms'])
    })

    it.each([
      ['USAGE ON LANGUAGE plpgsql', null],
      ['SELECT ON pg_db_role_setting', 'permission denied for table pg_db_role_setting'],
    ])('can write without %s', async (right, warning) => {
      await primary.sql(`REVOKE ${right} FROM PUBLIC`)
      onTestFinished(async () => void (await primary.sql(`GRANT ${right} TO PUBLIC`)))
      const { client, ask, onReplica, warnings } = await connectTo('list')
      await onReplica()
      await ask(`${ZONE}; SET ROLE plain`)
      const id = await ask('INSERT INTO jobs DEFAULT VALUES RETURNING id AS v')
      if (warning === null) await onReplica()
      expect(await ask('SELECT lastval() AS v')).toBe(id)
      expect((await client.query(SHOWN)).rows).toEqual([{ v: 'Europe/Oslo' }])
      expect(warnings).toEqual(warning === null ? [] : [expect.stringContaining(warning)])
    })
  })

  describe('with ordinary habits', () => {
    it('go to the replica although a name or a comment is a word for a time', async () => {
      const { client, ask, onReplica } = await connectTo('list')
      await onReplica('BEGIN')
      expect(await ask(`/* today */ ${PORT}, n AS today FROM notes -- not now`)).toBe(replica.port)
      const { rows } = await client.query<{ v: string }>(`${PORT}, $1::date`, ['today'])
      expect(Number(rows[0]?.v)).toBe(primary.port)
      await ask('COMMIT')
      await onReplica('BEGIN')
      expect(await ask(`${PORT}, date 'today'`)).toBe(primary.port)
    })

    it('go to the replica again once DISCARD ALL has followed pg_backend_pid()', async () => {
      const { ask, onReplica } = await connectTo('list')
      await ask('BEGIN READ WRITE; SELECT pg_backend_pid() AS v')
      await expect(ask('DISCARD ALL')).rejects.toMatchObject({ code: '25001' })
      await ask('ROLLBACK')
      expect(await ask(PORT)).toBe(primary.port)
      await ask('DISCARD ALL')
      await onReplica()
    })

    it.each([[['RESET ALL; DISCARD SEQUENCES']], [['DISCARD ALL', 'BEGIN']]])(
      'go to the replica in one write with %j',
      async (before) => {
        const { raw } = await RawClient.open(nodes.get('list')!.port, {
          user: 'mesh',
          database: 'shop',
        })
        onTestFinished(() => raw.close())
        await until('a read on the replica', async () => {
          raw.send(...[...before, PORT].map(wire.query))
          const lines = await raw.until('ReadyForQuery', before.length + 1)
          expect(await raw.query('UPDATE notes SET n = n; ROLLBACK')).toContain(
            'CommandComplete UPDATE 1',
          )
          return lines.includes(`DataRow ${replica.port}`)
        })
      },
    )
  })

  it('do not take the one snapshot of a transaction at the replica', async () => {
    const { ask, onReplica } = await connectTo('list')
    await ask("SET default_transaction_isolation = 'repeatable read'")
    await onReplica()
    expect(await ask(`BEGIN READ ONLY; ${PORT}`)).toBe(primary.port)
  })

  it('stay, however large, at a replica that was chosen or does not cancel', async () => {
    const [beside, app] = [await connectTo('second'), await connectTo('list')]
    await until('a local read', async () => (await beside.ask(LARGE)) === replica.port)
    await setFeedback('on')
    await until('a moved read', async () => (await app.ask(LARGE)) === replica.port)
    await until(
      'a long one',
      async () => (await app.ask(`${PORT}, pg_sleep(1.2)`)) === replica.port,
    )
  })
})
