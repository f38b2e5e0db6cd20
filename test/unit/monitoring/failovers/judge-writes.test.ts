import { expect, it } from 'vitest'
import type { Database } from '../../../../src/databases/database.ts'
import type { TakeoverDeps } from '../../../../src/databases/replication/takeover/open-takeover.ts'
import { judgeWrites } from '../../../../src/monitoring/failovers/judge-writes.ts'

/** The state of each server; null for one that does not answer. */
type Servers = Record<string, string | null>

function judge(engine: string, servers: Servers, holder: string | null) {
  const copies = Object.entries(servers).map(([peerId, state]) => ({
    peerId,
    state: 'alive',
    offer: { engine, server: { report: state && { state } } },
  }))
  const database = {
    offer: null,
    primary: { peerId: holder ?? 'a', system: 'x', timeline: 2 },
    candidates: () => copies,
    engineKindAt: () => engine,
  } as unknown as Database
  const deps = {
    membership: { self: { peerId: 'self' } },
    coordination: { agreement: { isOpen: false } },
  } as unknown as TakeoverDeps
  return judgeWrites(database, { from: 'a', holder }, deps, new AbortController().signal)
}

it.each<[string, Servers, string | null, object | null]>([
  ['postgres', { a: null, b: 'primary' }, 'b', { kind: 'taken' }],
  ['postgres', { a: 'standby', b: 'primary' }, 'b', { kind: 'planned' }],
  ['postgres', { b: 'primary' }, 'b', { kind: 'planned' }],
  ['postgres', { a: null, b: 'standby' }, null, null],
  ['postgres', { a: null }, null, { kind: 'stuck', why: 'no follower or replica is up' }],
  ['duckdb', { a: 'standby', b: 'primary' }, 'b', { kind: 'planned' }],
  ['duckdb', { a: 'primary', b: 'standby' }, null, { kind: 'stuck', why: 'failover is manual' }],
])('writes of %s with %j, now at %s, give %j', async (engine, servers, holder, finding) => {
  expect(await judge(engine, servers, holder)).toEqual(finding)
})
