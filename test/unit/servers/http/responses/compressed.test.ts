import { gunzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { acceptsGzip } from '../../../../../src/servers/http/responses/compressed.ts'
import { fakeApp, fakeNode, posted, quietSources } from '../fake-node.ts'

const text = 'reedbase_up 1\n'.repeat(1_000)
const metrics = { ...quietSources.metrics, text: () => Promise.resolve(text) }

it('compresses metrics for clients that accept it', async () => {
  const { app, close } = await fakeApp(fakeNode(), { metrics })
  const headers = { 'accept-encoding': 'gzip, deflate' }
  const response = await app.inject({ url: '/metrics', headers })
  expect(response.headers).toMatchObject({ 'content-encoding': 'gzip', vary: 'accept-encoding' })
  expect(response.rawPayload.length).toBeLessThan(1_000)
  expect(gunzipSync(response.rawPayload).toString()).toBe(text)
  expect((await app.inject({ url: '/metrics' })).body).toBe(text)
  await close()
})

it('compresses results only beyond loopback, and keeps their trailers', async () => {
  const { app, close } = await fakeApp(fakeNode(), {
    protection: { token: 'correct-horse-battery', tls: null },
  })
  const ask = async (remoteAddress: string) =>
    await app.inject({
      ...posted(
        '/api/v1/query',
        { database: 'users', sql: 'SELECT 1' },
        {
          accept: 'text/csv',
          'accept-encoding': 'gzip',
          authorization: 'Bearer correct-horse-battery',
        },
      ),
      remoteAddress,
    })
  const far = await ask('10.0.0.1')
  expect(far.headers['content-encoding']).toBe('gzip')
  expect(gunzipSync(far.rawPayload).toString()).toBe('id,name\n1,ada\n2,\n')
  expect(far.trailers['x-reedbase-rows']).toBe('2')
  const near = await ask('127.0.0.1')
  expect([near.headers['content-encoding'], near.body]).toEqual([undefined, 'id,name\n1,ada\n2,\n'])
  await close()
})

it.each([
  ['gzip', true],
  ['br, GZIP;q=0.5', true],
  ['*', true],
  [undefined, false],
  ['identity', false],
  ['gzip;q=0', false],
  ['gzip; q=0.00, br', false],
  ['xgzip', false],
])('%j accepts gzip: %s', (accepted, expected) => {
  expect(acceptsGzip(accepted)).toBe(expected)
})
