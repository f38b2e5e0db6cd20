/** With the default sslmode, each new connection has TLS if a direct one would. */
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { certificate, certificateKey as key } from '../../mesh/libp2p/certificate.ts'

const OWN = 'SELECT ssl, pid FROM pg_stat_ssl WHERE pid = pg_backend_pid()'

it.skipIf(postgresBin === null)('follows the server while it turns TLS on and off', async () => {
  const server = await TestServer.create()
  onTestFinished(() => server.remove())
  const url = server.url('postgres')
  const engine = await openPostgres({ database: 'shop', url, pollIntervalMs: 50, log: silentLog })
  onTestFinished(() => engine.close())
  const acceptsTls = async () => {
    const client = new pg.Client({ connectionString: url, ssl: { rejectUnauthorized: false } })
    return await client.connect().then(
      () => client.end().then(() => true),
      () => false,
    )
  }
  const expectTls = async (isExpected: boolean) => {
    await until('the reload', async () => (await acceptsTls()) === isExpected)
    const [[hasTls, pid] = []] = (await collect(await run(engine, OWN))).rows
    expect(hasTls).toBe(isExpected)
    await server.sql(`SELECT pg_terminate_backend(${String(pid)}, 5000)`)
  }
  const rules = (kind: string) => [`${kind} all all 127.0.0.1/32 trust`, 'local all all trust']

  await expectTls(false)
  await server.allow(rules('hostnossl'), { certificate, key })
  await expect.poll(() => server.sql('SHOW ssl')).toBe('on')
  await expectTls(false)
  await server.allow(rules('host'))
  await expectTls(true)
  await expectTls(true)
  await server.sql('ALTER SYSTEM SET ssl = off')
  await server.sql('SELECT pg_reload_conf()')
  await expectTls(false)
})
