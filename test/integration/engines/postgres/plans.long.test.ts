/** Plans of slow queries from a PostgreSQL server, where `EXPLAIN` must run nothing. */
import { expect, it } from 'vitest'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import { AdmissionDriver } from '../../../../src/queries/admission/admission-driver.ts'
import { StatementPlans } from '../../../../src/queries/log/statement-plans.ts'
import { silentLog } from '../../../support/log.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'
import { request } from '../../../support/query-plane.ts'
import { queryRecord } from '../../../unit/monitoring/mesh-tables/query-record.ts'

it.skipIf(postgresBin === null)('plans reads and writes without running them', async () => {
  const server = await TestServer.create()
  await server.sql('CREATE TABLE items AS SELECT g AS id FROM generate_series(1, 1000) g')
  const engine = await openPostgres({
    database: 'items',
    url: server.url('postgres'),
    log: silentLog,
  })
  try {
    await until('the server answers', () => engine.isReady())
    const plans = new StatementPlans({
      self: { peerId: 'peer-near' },
      engines: new Map([['items', engine]]),
      admission: new AdmissionDriver(new Admission(), systemClock),
      clock: systemClock,
      mode: 'full',
    })
    const planOf = (sql: string, parameters: number[] = []) =>
      plans.planOf(queryRecord(), request({ database: 'items', sql, parameters }))
    expect(await planOf('SELECT * FROM items WHERE id = $1', [7])).toEqual({
      plan: expect.stringMatching(/^Seq Scan on items .*\n +Filter: \(id = /) as string,
      planProblem: null,
    })
    expect((await planOf('DELETE FROM items')).plan).toContain('Delete on items')
    expect((await planOf('ANALYZE DELETE FROM items')).plan).toBeNull()
    expect((await planOf('SELECT count(*) FROM items WHERE id > 0')).plan).toContain('Aggregate')
    expect(await server.sql('SELECT count(*) FROM items')).toContain('1000')
  } finally {
    await engine.close()
    await server.remove()
  }
})
