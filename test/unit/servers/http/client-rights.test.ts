import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { HttpToken } from '../../../../src/servers/access/tokens/tokens-file.ts'
import type { HttpApp } from '../../../../src/servers/http/http-app.ts'
import { digestOf } from '../../../../src/servers/http/protection/known-tokens.ts'
import { type FakeNode, fakeApp, fakeNode, posted, queryRecord } from './fake-node.ts'

const secret = 'a-secret-of-grafana'
const grafana: HttpToken = {
  name: 'grafana',
  digest: digestOf(secret).toString('hex'),
  databases: ['stock'],
  writes: false,
  monitors: true,
  createdWallMs: 0,
}
const authorization = `Bearer ${secret}`

let http: HttpApp
let node: FakeNode
beforeEach(async () => {
  node = fakeNode()
  const database = node.inspection.databases()[0]!
  Object.assign(node.inspection, {
    databases: () => [database, { ...database, name: 'stock' }],
    recentQueries: () => [queryRecord(1), queryRecord(2, { database: 'stock' })],
  })
  http = await fakeApp(node, { protection: { token: null, tokens: [grafana], tls: null } })
})
afterEach(async () => {
  await http.close()
})

async function get(url: string): Promise<{ readonly status: number; readonly body: unknown }> {
  const { statusCode, body } = await http.app.inject({ url, headers: { authorization } })
  return { status: statusCode, body: JSON.parse(body) }
}

describe('a token that is limited to one database', () => {
  it('sees that one in lists', async () => {
    expect(await get('/api/v1/databases')).toMatchObject({
      body: { databases: [{ name: 'stock' }] },
    })
    expect(await get('/api/v1/routes')).toMatchObject({ body: { queries: [{ id: 2 }] } })
    expect((await get('/api/v1/statements')).body).toMatchObject({ statements: [{ count: 1 }] })
    expect((await get('/api/v1/statements?database=users')).body).toEqual({ statements: [] })
    expect((await get('/api/v1/forecast')).body).toMatchObject({
      series: [{ database: null }, { database: 'stock' }],
    })
    expect((await get('/api/v1/nodes?database=stock')).status).toBe(200)
    expect(await get('/api/v1/nodes?database=users')).toMatchObject({
      status: 404,
      body: { code: 'ERR_DATABASE_UNKNOWN' },
    })
  })

  it.each(['/metrics', '/api/v1/status', '/api/v1/events', '/api/v1/history', '/api/v1/live'])(
    'does not read %s, which reveals all databases',
    async (url) => {
      expect(await get(url)).toMatchObject({
        status: 403,
        body: {
          code: 'ERR_FORBIDDEN',
          detail: `grafana may not read ${url}: grafana is limited to the databases stock`,
        },
      })
    },
  )

  it('explains no query of another one, and opens no dashboard', async () => {
    const query = { database: 'users', sql: 'SELECT 1' }
    const explained = await http.app.inject(posted('/api/v1/explain', query, { authorization }))
    expect(explained.json()).toMatchObject({ status: 403, code: 'ERR_FORBIDDEN' })
    const session = await http.app.inject(posted('/api/v1/session', { token: secret }))
    expect(session.json()).toMatchObject({ status: 403, code: 'ERR_FORBIDDEN' })
  })

  it('is refused once it is gone, and so are its sessions', async () => {
    const all: HttpToken = { ...grafana, databases: 'all' }
    http.protect({ token: null, tokens: [all], tls: null })
    const session = await http.app.inject(posted('/api/v1/session', { token: secret }))
    const cookie = String(session.headers['set-cookie']).split(';')[0]!
    const statusOf = async (headers: Record<string, string>): Promise<number> =>
      (await http.app.inject({ url: '/api/v1/load', headers })).statusCode
    expect([await statusOf({ cookie }), await statusOf({ authorization })]).toEqual([200, 200])
    http.protect({ token: 'another-token-here', tls: null })
    expect([await statusOf({ cookie }), await statusOf({ authorization })]).toEqual([401, 401])
  })
})
