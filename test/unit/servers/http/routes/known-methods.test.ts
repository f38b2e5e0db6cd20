import { expect, it } from 'vitest'
import { fakeApp, fakeNode, posted } from '../fake-node.ts'

it.each([
  ['POST', '/health/check', 'GET, HEAD, OPTIONS'],
  ['DELETE', '/primary/users?lag=1s', 'GET, HEAD, OPTIONS'],
  ['POST', '/assets/views/app.js', 'GET, HEAD'],
  ['GET', '/api/v1/query', 'POST'],
  ['PUT', '/api/v1/session', 'DELETE, GET, HEAD, POST'],
] as const)('%s %s gets status 405 and the allowed methods', async (method, url, allow) => {
  const { app, close } = await fakeApp(fakeNode())
  const response = await app.inject({ method, url })
  expect([response.statusCode, response.headers.allow]).toEqual([405, allow])
  expect(response.json()).toMatchObject({ code: 'ERR_METHOD' })
  await close()
})

it('an unknown path stays unknown', async () => {
  const { app, close } = await fakeApp(fakeNode())
  expect((await app.inject(posted('/api/v1/querys', {}))).statusCode).toBe(404)
  expect((await app.inject({ url: '/primary/a/b' })).statusCode).toBe(404)
  await close()
})
