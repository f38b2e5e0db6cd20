import { describe, expect, it } from 'vitest'
import { toRequest } from '../../../src/client/request.ts'
import type { QueryOptions } from '../../../src/client/types.ts'
import type { QueryRequest } from '../../../src/query-protocol/wire/types.ts'

describe('the options of a query', () => {
  it('have defaults', () => {
    expect(toRequest('SELECT 1', { database: 'users' })).toEqual({
      database: 'users',
      sql: 'SELECT 1',
      parameters: [],
      access: 'unknown',
      priority: 'normal',
      timeoutMs: 30_000,
      outwaitsPause: true,
      visited: [],
      explain: false,
      lastResort: false,
      finalPeerId: '',
      hints: {},
      formats: 15,
    })
  })

  it.each<[Partial<QueryOptions>, QueryRequest['hints']]>([
    [{ route: { localOnly: true } }, { localOnly: true, preferRemote: false }],
    [
      {
        route: { preferRemote: true, zone: 'eu/r1', maxStalenessMs: 1500, strategy: 'peak-ewma' },
        session: 's1',
      },
      {
        localOnly: false,
        preferRemote: true,
        zone: 'eu/r1',
        maxStalenessMs: 1500,
        strategy: 'peak-ewma',
        session: 's1',
      },
    ],
    [{ route: 'zone=eu' }, { zone: 'eu' }],
    [
      { route: 'zone=eu', session: 's1' },
      { zone: 'eu', session: 's1' },
    ],
    [{ route: { localOnly: false } }, {}],
  ])('are sent as hints when they concern the route: %j', (options, hints) => {
    expect(toRequest('SELECT 1', { database: 'users', ...options }).hints).toEqual(hints)
  })

  it('cannot contain a second hint in a value', () => {
    expect(() => toRequest('SELECT 1', { database: 'users', session: 'a, local-only' })).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }) as Error,
    )
  })

  it.each([
    [{ database: '' }, 'no database is named'],
    [{ after: 'two words' }, 'after is "two words", which is no position'],
    [{ priority: 'urgent' }, 'priority is "urgent"; it must be critical, high, normal, low'],
    [{ priority: '' }, 'priority is ""'],
    [{ timeoutMs: 0 }, 'timeoutMs is 0; it must be between 1 and 2147483647'],
    [{ timeoutMs: Number.NaN }, 'timeoutMs is NaN'],
    [
      { route: { zoen: 'eu', localOnly: true, stratgy: 'nearest' } },
      'route has no zoen, no stratgy; it takes localOnly, preferRemote, zone, label, maxStalenessMs, consistency, strategy',
    ],
    [{ timeoutMs: 2 ** 31 }, 'timeoutMs is 2147483648'],
    [{ route: 'lcal-only' }, '"lcal-only" is no hint'],
    [{ route: { zone: 'a b' } }, 'the hint zone takes a datacenter'],
  ])('are refused: %j', (wrong, message) => {
    expect(() => toRequest('SELECT 1', { database: 'users', ...wrong } as QueryOptions)).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        message: expect.stringContaining(message) as string,
      }) as Error,
    )
  })
})
