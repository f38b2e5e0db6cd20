/**
 * The node sends statements of its own in a client's role. Each habit below causes some of them,
 * and must give the answers of a direct connection, whatever is revoked or timed out.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const SCHEMA = `CREATE TABLE jobs (id serial, tenant text DEFAULT current_setting('app.tenant', true));
  CREATE FUNCTION enter() RETURNS text STABLE LANGUAGE sql AS $$SELECT set_config('app.tenant', 'c', true)$$;
  GRANT ALL ON jobs, jobs_id_seq TO app; GRANT EXECUTE ON FUNCTION enter TO app`
const ADD = 'INSERT INTO jobs DEFAULT VALUES RETURNING coalesce(tenant, $$$$)'
const READ = 'SELECT count(*) >= 0 FROM jobs'

/** The node's statements, and the steps that cause them. Others use the pool between steps. */
const HABITS = {
  'the first query of a connection, and its reset': [READ, 'DISCARD ALL', READ],
  'the state of the session, and its settings': ["SET app.tenant = 'a'", READ, ADD, 'RESET ALL'],
  'the position of a commit, and lastval()': [ADD, READ, 'SELECT lastval() > 0'],
  'the stored code, and its version': ['SELECT enter()', ADD, 'SELECT enter()'],
  'the isolation and the settings of a block that moves': [
    ['BEGIN', "SET LOCAL app.tenant = 'b'", READ, ADD, 'COMMIT'],
    ['BEGIN READ ONLY', 'SELECT enter()', 'SHOW app.tenant', 'SHOW work_mem', 'COMMIT'],
  ],
  'the time of such a block': [
    ['BEGIN READ ONLY', 'SELECT now() IS NULL', 'SHOW work_mem', 'SELECT now() IS NULL', 'COMMIT'],
  ],
  LISTEN: ['LISTEN news', ADD, 'UNLISTEN *', READ],
  'a setting that pins': ["SET temp_buffers = '9MB'", READ, ADD],
}

const revoke = (what: string) => `REVOKE ${what} FROM PUBLIC`
const CATALOGS =
  `pg_database pg_roles pg_user pg_group pg_auth_members pg_db_role_setting pg_settings
  pg_stat_activity pg_locks pg_proc pg_class pg_namespace pg_trigger pg_depend pg_rewrite`.split(
    /\s+/,
  )
const OBSTACLES = [
  'ALTER ROLE app IN DATABASE $db SET statement_timeout = 1',
  revoke('USAGE ON LANGUAGE plpgsql'),
  `${revoke('TEMPORARY ON DATABASE $db')}; ${revoke('CREATE ON SCHEMA public')}`,
  revoke('EXECUTE ON FUNCTION pg_stat_get_activity, pg_control_system, pg_current_wal_insert_lsn'),
  revoke('EXECUTE ON FUNCTION pg_relation_filepath'),
  revoke('SELECT ON pg_database, pg_roles, pg_user, pg_group, pg_auth_members, pg_stat_activity'),
  revoke(`SELECT ON ${CATALOGS.join()}`),
]

describe.skipIf(postgresBin === null)('a hardened database', () => {
  let folder: string
  let primary: TestServer
  let replica: TestServer
  let node: OperatedNode
  let port: number

  beforeAll(async () => {
    primary = await TestServer.create()
    await primary.sql('CREATE ROLE app LOGIN')
    for (const [at, obstacle] of OBSTACLES.entries()) {
      await primary.sql(`CREATE DATABASE db${at}`)
      const owner = await open(primary.port, `db${at}`, 'mesh')
      await owner.query(`${SCHEMA}; ${obstacle.replace('$db', `db${at}`)}`)
      await owner.end()
    }
    replica = await TestServer.replicaOf(primary)
    folder = await mkdtemp(join(tmpdir(), 'reedbase-hardened-'))
    port = await freePort()
    const hosts = `127.0.0.1:${primary.port},127.0.0.1:${replica.port}`
    node = await createNode({
      ...{ name: 'app', dataDir: folder, listen: '127.0.0.1:0' },
      postgres: { listen: `127.0.0.1:${port}` },
      databases: { '*': `postgres://mesh@${hosts}/postgres?servers=all&roles=server` },
    })
  })
  afterAll(async () => {
    await node.stop('the test is over')
    await Promise.all([primary.remove(), replica.remove()])
    await rm(folder, { recursive: true })
  })

  async function open(port: number, database: string, user = 'app'): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port, user, database })
    // A timeout of 1 ms may also strike after the last answer.
    client.on('error', (error) => expect(error).toMatchObject({ code: '57014' }))
    await client.connect()
    return client
  }

  /** Repeats a step that meets its timeout, also amid a move. Any other error is its answer. */
  async function answersTo(client: pg.Client, step: string | string[]): Promise<unknown[]> {
    let answers: unknown[] = []
    await until('a step within its timeout', async () => {
      answers = []
      try {
        for (const text of [step].flat())
          answers.push((await client.query({ text, rowMode: 'array' })).rows)
        return true
      } catch (error) {
        const { code, message } = error as pg.DatabaseError
        answers.push(message)
        await until('a rollback', () => client.query('ROLLBACK').catch(() => null))
        return code !== '57014' && code !== '40001'
      }
    })
    return answers
  }

  async function play(at: number, database: string, steps: ReadonlyArray<string | string[]>) {
    const [client, other] = [await open(at, database), await open(at, database)]
    onTestFinished(async () => void (await Promise.all([client.end(), other.end()])))
    const answers = []
    for (const step of steps) {
      answers.push(await answersTo(client, step))
      await answersTo(other, ['BEGIN READ WRITE', 'COMMIT', READ])
    }
    return answers
  }

  describe.each(OBSTACLES.map((sql, at) => [sql, `db${at}`]))('after %s', (_, database) => {
    it.each(Object.entries(HABITS))('does not show %s', async (_, steps) => {
      const direct = await play(primary.port, database, steps)
      expect(await play(port, database, steps)).toEqual(direct)
    })
  })
})
