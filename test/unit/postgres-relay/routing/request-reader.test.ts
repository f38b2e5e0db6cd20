import { describe, expect, it } from 'vitest'
import { RequestReader } from '../../../../src/postgres-relay/routing/request-reader.ts'
import type { RouteHints } from '../../../../src/sql/hints.ts'
import { client } from '../../../support/postgres-messages.ts'
import { setSpellings } from '../../../support/setting-spellings.ts'

function open(options = '', isReadOnly = false) {
  const consistencyOf = ({ consistency, maxStalenessMs }: Partial<RouteHints>) =>
    consistency ?? (maxStalenessMs ? 'eventual' : 'latest')
  const reader = new RequestReader({
    login: { database: 'sales', user: 'ann', settings: new Map([['options', options]]) },
    node: 'db1',
    isReadOnly,
    routes: { owner: { consistencyOf }, report: null } as never,
    runs: { handleRewritten: () => undefined },
    textOf: (name) => (name === 'hinted' ? '/*+ rdb: local-only */ SELECT 1' : undefined),
  })
  return (...messages: Buffer[]) => {
    const { request } = reader.read(Buffer.concat(messages), null)
    const { settings } = request.terms
    if (settings) reader.handleSent(settings)
    if (settings) reader.handleReported(settings.session)
    return { ...request.terms.wishes, messages: request.messages, sql: request.texts.named?.[0] }
  }
}

const run = (sql: string, values: Array<string | Buffer> = []) =>
  Buffer.concat([client.parse(sql), client.bind({ values }), client.execute()])
const EVENTUAL = '/*+ rdb: consistency=eventual */'

describe("statements about the mesh's settings, for a server that does not know them", () => {
  it('show a user who may only read the position that it has brought', () => {
    const { sql } = open('-c reedbase.after=7/1/0/A0', true)(client.query('SHOW reedbase.position'))
    expect(sql).toContain("'7/1/0/A0'")
  })

  it('ask it for the value', () => {
    const { sql } = open()(client.query('SHOW reedbase.node'))
    expect(sql).toBe(` SELECT E'db1'::pg_catalog.text AS "reedbase.node"`)
  })

  it('are applied, each in a text with several', () => {
    const send = open()
    const sql = `SET reedbase.route = 'zone=a;b'; SET reedbase.max_staleness = '5s'; SELECT ';'`
    expect(send(client.query(sql)).sql).toMatch(/^DO .*E'22023'.*; SET reed.*; SELECT ';'$/)
    expect(send(client.query('SELECT 1')).hints).toEqual({ maxStalenessMs: 5_000 })
    expect(send(client.query('discard all')).sql).toBe('discard all')
    expect(send(client.query('SELECT 1')).hints).toEqual({})
  })

  it.each([0, 20_000])('are found in each spelling, after %i other characters', (length) => {
    for (const [sql, ...values] of setSpellings('consistency', 'strong', true)) {
      const { hints } = open()(run(' '.repeat(length)), run(sql, values), run('SELECT 1'))
      expect(hints, sql).toEqual({ consistency: 'strong' })
    }
  })

  it('leave all other messages as they are', () => {
    const messages = Buffer.concat([run("SELECT 'reedbase.route'"), client.sync()])
    expect(open()(messages).messages).toEqual(messages)
  })
})

describe('the hints of a batch', () => {
  it.each([
    [
      "SET reedbase.route = 'local-only'; SELECT 1; RESET reedbase.route",
      { localOnly: true, preferRemote: false },
    ],
    ["SELECT 1; SET reedbase.route = 'local-only'", {}],
    ['SET REEDBASE.CONSISTENCY = strong; SELECT 1', { consistency: 'strong' }],
    [`BEGIN ${EVENTUAL}; SELECT 1; COMMIT`, { consistency: 'eventual' }],
    [
      "SET reedbase.max_staleness = '9s'; SELECT 1; SET reedbase.max_staleness = '1s'; SELECT 2",
      { consistency: null, maxStalenessMs: 1_000 },
    ],
  ])('%s', (sql, hints) => {
    expect(open()(client.query(sql)).hints).toEqual(hints)
  })

  it('are those of its BEGIN for a block, and otherwise the strictest', () => {
    const levelOf = (...texts: string[]) =>
      open('-c reedbase.consistency=strong')(...texts.map((sql) => run(sql))).hints.consistency
    expect(levelOf(`BEGIN ${EVENTUAL}`, 'SELECT 1')).toBe('eventual')
    expect(levelOf('BEGIN', `${EVENTUAL} SELECT 1`)).toBe('eventual')
    expect(levelOf('SELECT 1', `${EVENTUAL} SELECT 1`)).toBe('strong')
    expect(levelOf(`BEGIN ${EVENTUAL}`, 'COMMIT', 'SELECT 1')).toBe('strong')
    expect(levelOf(`BEGIN ${EVENTUAL}`, 'COMMIT AND CHAIN')).toBe('strong')
  })

  it('follow set_config with parameters', () => {
    const send = open()
    const values = ['reedbase.consistency', 'strong', Buffer.of(1)]
    const { hints } = send(run('SELECT set_config($1, $2::text, $3)', values), run('SELECT 1'))
    expect([hints, send(client.query('SELECT 1')).hints]).toEqual([{ consistency: 'strong' }, {}])
  })

  it('stay one object for a prepared statement, so that its route holds', () => {
    const send = open()
    const { hints } = send(client.parse('/*+ rdb: local-only */ SELECT 1', 'hinted'))
    expect(send(client.bind({ statement: 'hinted' })).hints).toBe(hints)
  })
})
