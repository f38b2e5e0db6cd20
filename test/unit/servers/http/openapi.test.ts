import { readFile } from 'node:fs/promises'
import { fastify } from 'fastify'
import { Validator } from '@seriousme/openapi-schema-validator'
import { beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { EventFeed } from '../../../../src/servers/http/events/event-feed.ts'
import { EventStreams } from '../../../../src/servers/http/events/event-streams.ts'
import { Guard } from '../../../../src/servers/http/protection/guard.ts'
import { addRoutes } from '../../../../src/servers/http/routes/http-routes.ts'
import { LiveState } from '../../../../src/servers/http/events/live-state.ts'
import { RequestSlots } from '../../../../src/servers/http/protection/request-slots.ts'
import { Sessions } from '../../../../src/servers/http/protection/sessions.ts'
import { TokenAttempts } from '../../../../src/servers/http/protection/token-attempts.ts'
import { fakeApp, fakeNode, quietSources, unobserved } from './fake-node.ts'

type Operation = Readonly<{
  operationId?: string
  security?: readonly object[]
  requestBody?: object
  responses: Readonly<Record<string, object>>
  parameters?: ReadonlyArray<{
    readonly name: string
    readonly in: string
    readonly required?: boolean
  }>
}>
let paths: Readonly<Record<string, Readonly<Record<string, Operation>>>> = {}
let text = ''

beforeAll(async () => {
  text = await readFile('docs/openapi.yaml', 'utf8')
  paths = (parse(text) as { paths: typeof paths }).paths
})

/** Returns the existing routes in OpenAPI's form, such as `get /primary/{database}`. */
async function registered(): Promise<string[]> {
  const { inspection, clock, log } = fakeNode()
  const live = new LiveState(inspection, quietSources.alerts)
  const feed = new EventFeed(inspection)
  const sessions = new Sessions({ peerId: 'near', isSecure: false, clock })
  const app = fastify()
  const routes: string[] = []
  app.addHook('onRoute', ({ method, url }) => {
    // Fastify adds HEAD to each GET.
    for (const one of [method].flat())
      if (one !== 'HEAD')
        routes.push(`${one.toLowerCase()} ${url.replace(/:(\w+)/g, '{$1}').replace('*', '{file}')}`)
  })
  await addRoutes(app, {
    inspection,
    ...quietSources,
    sessions,
    guard: new Guard({ token: null, tls: null }, sessions, quietSources.owner),
    attempts: new TokenAttempts({ clock, log, observer: unobserved }),
    slots: new RequestSlots(1, unobserved),
    live,
    streams: new EventStreams({ feed, live, clock, log }),
  })
  await app.close()
  return routes.sort()
}

describe('docs/openapi.yaml', () => {
  it('is valid OpenAPI 3.1', async () => {
    const { valid, errors } = await new Validator().validate(parse(text) as Record<string, unknown>)
    expect(errors ?? []).toEqual([])
    expect(valid).toBe(true)
  })

  it('names every operation once, for generated clients', () => {
    const ids = Object.values(paths).flatMap((operations) =>
      Object.values(operations).map(({ operationId }) => operationId ?? 'missing'),
    )
    expect(ids.filter((id, index) => id === 'missing' || ids.indexOf(id) !== index)).toEqual([])
  })

  it('describes exactly the existing routes', async () => {
    expect(
      Object.entries(paths)
        .flatMap(([path, operations]) =>
          Object.keys(operations).map((method) => `${method} ${path}`),
        )
        .sort(),
    ).toEqual(await registered())
  })

  it('describes errors, and which operations need a token', async () => {
    const { app, close } = await fakeApp(fakeNode(), {
      protection: { token: 'correct-horse-battery', tls: null },
    })
    for (const [path, operations] of Object.entries(paths)) {
      for (const [method, { security, responses, requestBody }] of Object.entries(operations)) {
        expect([method, path, Object.hasOwn(responses, 'default')]).toEqual([method, path, true])
        const url = path.replace('{database}', 'users').replace('{file}', 'nothing')
        const { statusCode } = await app.inject({
          method: method.toUpperCase() as 'GET',
          url,
          ...(requestBody === undefined
            ? {}
            : { headers: { 'content-type': 'application/json' }, payload: '{}' }),
        })
        expect([method, path, statusCode === 401]).toEqual([method, path, security === undefined])
      }
    }
    await close()
  })

  it('describes the parameters of each route', async () => {
    const { app, close } = await fakeApp(fakeNode())
    for (const [path, { get }] of Object.entries(paths)) {
      if (get === undefined || !path.startsWith('/api/v1/') || path === '/api/v1/session') continue
      const url = `${path}?${(get.parameters ?? [])
        .filter((parameter) => parameter.in === 'query' && parameter.required === true)
        .map(({ name }) => `${name}=users`)
        .join('&')}`
      const headers = { accept: 'application/json' }
      expect([url, (await app.inject({ url, headers })).statusCode]).toEqual([url, 200])
      expect([url, (await app.inject({ url: `${url}&unknown=1`, headers })).statusCode]).toEqual([
        url,
        400,
      ])
    }
    await close()
  })

  it('contains no path of a machine', () => {
    expect(text).not.toMatch(/\/home\/|\/work\/|\/tmp\//)
  })
})

it('refers only to whole components, because generators of types fail on their parts', async () => {
  const text = await readFile(new URL('../../../../docs/openapi.yaml', import.meta.url), 'utf8')
  expect(text.match(/#\/components\/\w+\/\w+\/.*/g)).toBeNull()
})
