/** The catalogue of a DuckDB database is listed with the consistency of the session that asks. */
import { expect, it, vi } from 'vitest'
import { MeshError } from '../../../../src/base/errors.ts'
import { openCatalog } from '../../../../src/postgres-emulation/catalog/catalog.ts'
import { SessionRequests } from '../../../../src/postgres-emulation/engine-session/mesh/session-requests.ts'
import type { QueryRequest } from '../../../../src/query-protocol/wire/types.ts'
import { VirtualClock } from '../../../support/clock.ts'

it.each([
  [
    { consistency: 'strong', zone: 'west' },
    { consistency: 'strong', maxStalenessMs: null },
  ],
  [{ maxStalenessMs: 500 }, { consistency: null, maxStalenessMs: 500 }],
  [{ zone: 'west' }, {}],
])('a session with the hints %j lists it with %j', async (hints, expected) => {
  const query = vi.fn((_: QueryRequest) => Promise.reject(new MeshError('ERR_NOT_SERVING', 'ends')))
  const inspection = {
    ...{ query, clock: new VirtualClock(), engineOf: () => undefined, onClose: () => undefined },
    postgresServers: { ownerOf: () => ({ isReplicated: false }) },
  }
  const settings = { after: '', hintsOf: () => hints, get: () => 'UTC' }
  const deps = { inspection, login: { database: 'shop' }, rights: null }
  const requests = new SessionRequests(deps as never, settings as never, () => false)
  const { signal } = new AbortController()
  const session = { user: 'app', readerFor: (sql: string) => requests.readerFor(sql, () => signal) }
  const catalog = openCatalog(inspection as never, 'shop', session)
  await expect(catalog.query({ sql: '' } as never, [], signal)).rejects.toThrow('ends')
  expect(query.mock.calls.map(([request]) => request.hints)).toEqual([expected])
})
