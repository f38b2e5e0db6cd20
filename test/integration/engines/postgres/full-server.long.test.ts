/** Sessions that need a connection which the server refuses. */
import { expect, it } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

it.skipIf(postgresBin === null)('get a typed error, which the relay can report', async () => {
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
  } finally {
    await engine.close()
    await server.remove()
  }
})
