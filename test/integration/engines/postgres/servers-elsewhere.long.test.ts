/**
 * PostgreSQL clients at three nodes: beside the primary, beside its replica, and without a server.
 * Each of them reads and writes wherever it has connected.
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const execute = promisify(execFile)

describe.skipIf(postgresBin === null || !existsSync('/usr/bin/psql'))(
  'sessions on PostgreSQL servers of other nodes',
  () => {
    let primary: TestServer
    let replica: TestServer
    let mesh: TestMesh
    let nodes: readonly [NodeProcess, NodeProcess, NodeProcess]
    /** `host:port` for clients, in the order of the nodes. */
    let addresses: string[]

    const start = (
      name: string,
      server: TestServer | null,
      seeds: readonly string[],
    ): Promise<NodeProcess> =>
      mesh.start(name, {
        seeds,
        args: ['--postgres-listen', '127.0.0.1:0', '--label', `is=${name}`],
        databaseArgs:
          server === null ? [] : ['--db', `users=postgres://mesh@127.0.0.1:${server.port}/users`],
      })
    /** Runs statements in one session; returns its rows and its notices. */
    const psql = async (
      target: string | { readonly hosts: readonly string[]; readonly attributes: string },
      statements: readonly string[],
      options = '',
    ): Promise<string[]> => {
      const { hosts, attributes } =
        typeof target === 'string' ? { hosts: [target], attributes: 'any' } : target
      const list = (part: 0 | 1): string => hosts.map((host) => host.split(':')[part]).join(',')
      const uri = `host=${list(0)} port=${list(1)} dbname=users user=ann target_session_attrs=${attributes}`
      const { stdout, stderr } = await execute(
        '/usr/bin/psql',
        ['-XAtqw', ...statements.flatMap((statement) => ['-c', statement]), uri],
        { env: { PGOPTIONS: options, PGSSLMODE: 'disable', PGCONNECT_TIMEOUT: '20' } },
      )
      return `${stderr}${stdout}`.trimEnd().split('\n')
    }

    beforeAll(async () => {
      primary = await TestServer.create()
      await primary.sql('CREATE DATABASE users')
      await primary.sql('CREATE TABLE notes (text text)', 'users')
      replica = await TestServer.replicaOf(primary)
      mesh = await TestMesh.create()
      const pg1 = await start('pg1', primary, [])
      const seeds = (await pg1.ready()).tcpMultiaddrs.slice(0, 1)
      nodes = [pg1, await start('pg2', replica, seeds), await start('entry', null, seeds)]
      addresses = []
      for (const node of nodes) {
        await node.ready()
        // The load of the test's host must not move any read.
        await node.drill(10, 10)
        addresses.push(await until('the listener', async () => (await node.status()).postgres))
      }
      await mesh.untilAllSee(nodes)
    })
    afterAll(async () => {
      await mesh.stop()
      await replica.remove()
      await primary.remove()
    })

    it('read and write at every node, and see their own writes', async () => {
      for (const [index, address] of addresses.entries())
        expect(
          await psql(address, [
            `INSERT INTO notes VALUES ('${index}')`,
            `SELECT count(*) FROM notes WHERE text = '${index}'`,
          ]),
        ).toEqual(['1'])
      expect(await primary.sql('SELECT count(*) FROM notes', 'users')).toBe('3')
    })

    it('write right after a setting', async () => {
      const beside = addresses[1] as string
      for (let round = 0; round < 5; round++)
        expect(
          await psql(beside, [
            `SET application_name = 'round ${round}'`,
            "INSERT INTO notes VALUES ('set') RETURNING text",
          ]),
        ).toEqual(['set'])
    })

    it('report where they run, and follow route hints', async () => {
      const [, beside, entry] = addresses as [string, string, string]
      const isReplica = 'SELECT pg_is_in_recovery()'
      const here = '-c reedbase.route=local-only'
      expect(await psql(beside, [isReplica, 'SHOW reedbase.last_route'], here)).toEqual([
        't',
        expect.stringMatching(/^pg2: Local /),
      ])
      expect(await psql(beside, ["SET reedbase.route = 'label=is=pg1'", isReplica])).toEqual(['f'])
      const explained = await psql(entry, [
        'SHOW reedbase.node',
        'SET reedbase.explain = on',
        '/*+ rdb: label=is=pg1 */ SELECT pg_is_in_recovery()',
      ])
      expect(explained).toContain('entry')
      expect(explained).toContain('f')
      expect(explained.join('\n')).toMatch(/NOTICE: {2}ran on pg1 \(.* ms away\): /)
      expect(await psql(entry, [isReplica], '-c reedbase.route=label=is=pg2')).toEqual(['t'])
      await expect(psql(entry, ["SET reedbase.route = 'zone'"])).rejects.toMatchObject({
        stderr: expect.stringContaining('ERROR:  the hint zone takes'),
      })
    })

    it('find the node that a client asks for', async () => {
      const at = async (attributes: string): Promise<string | undefined> =>
        (await psql({ hosts: addresses, attributes }, ['SHOW reedbase.node']))[0]
      expect(await at('primary')).toBe('pg1')
      expect(await at('read-write')).toBe('pg1')
      expect(await at('standby')).toBe('pg2')
      expect(await at('read-only')).toBe('pg2')
      expect(await at('prefer-standby')).toBe('pg2')
    })

    it('go on elsewhere when the replica is lost', async () => {
      const [, beside] = addresses as [string, string]
      const port = 'SELECT inet_server_port()'
      await until(
        'the replica to have the earlier writes',
        async () => (await psql(beside, [port]))[0] === String(replica.port),
      )
      const session = psql(beside, [
        "SET application_name = 'survivor'",
        'SELECT pg_is_in_recovery()',
        `${port} FROM pg_sleep(CASE inet_server_port() WHEN ${replica.port} THEN 60 ELSE 0 END)`,
        'SHOW application_name',
        'SELECT pg_is_in_recovery()',
      ])
      await until(
        'the session to sleep',
        async () =>
          (await replica.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
          )) !== '0',
      )
      await replica.stop()
      expect((await session).slice(-2)).toEqual(['survivor', 'f'])
    })
  },
)
