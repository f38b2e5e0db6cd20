/** Sessions that need a connection which the server refuses. */
import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { faultOf } from '../../../../src/engines/copy-faults.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

it.skipIf(postgresBin === null)('get a typed error, and the engine reports a stall', async () => {
  const server = await TestServer.create()
  await server.sql('CREATE ROLE limited LOGIN')
  const url = server.url().replace('mesh@', 'limited@')
  const engine = await openPostgres({ database: 'test', url, log: silentLog })
  try {
    await until('the server to answer', () => engine.isReady())
    await server.sql('ALTER ROLE limited CONNECTION LIMIT 0')
    const receiver = { handleData() {}, handleDrained() {}, handleLost() {}, isQuiet: () => true }
    const borrowing = engine.borrow(receiver, new AbortController().signal, 'read')
    await expect(borrowing).rejects.toThrow('takes no more connections')
    await expect(borrowing).rejects.toBeInstanceOf(MeshError)
    expect(await borrowing.catch(faultOf)).toBe('no-connection')

    expect(engine.stall?.()).toBe('no-connection')
    await until('the stall to end by itself', () => engine.stall?.() === null)
    const waiting = run(engine, 'SELECT 1').then(collect)
    await until('the next refusal', () => engine.stall?.() === 'no-connection')
    await server.sql('ALTER ROLE limited CONNECTION LIMIT -1')
    await waiting
    expect(engine.stall?.()).toBeNull()

    // The second read is refused a connection, and gets that of the first.
    await server.sql('ALTER ROLE limited CONNECTION LIMIT 0')
    const stalls = new Set<unknown>()
    const sampling = setInterval(() => stalls.add(engine.stall?.()), 5)
    const reads = [1, 2].map((n) => run(engine, `SELECT ${n}, pg_sleep(0.3)::text`).then(collect))
    await Promise.all(reads).finally(() => clearInterval(sampling))
    expect([...stalls]).toEqual([null])
  } finally {
    await engine.close()
    await server.remove()
  }
})
