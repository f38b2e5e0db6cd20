/** Tests what HTTP clients see while the node stops, over loopback sockets. */
import { once } from 'node:events'
import { type ClientRequest, type IncomingMessage, request } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, expect, it } from 'vitest'
import type { HttpApp } from '../../../../src/servers/http/http-app.ts'
import {
  type FakeNode,
  fakeApp,
  fakeNode,
  responseOf,
} from '../../../unit/servers/http/fake-node.ts'
import { until } from '../../../support/processes/nodes.ts'

let http: HttpApp
let node: FakeNode
let port = 0
afterEach(async () => {
  await http.close()
})

async function serve(): Promise<void> {
  node = fakeNode()
  http = await fakeApp(node)
  await http.app.listen({ host: '127.0.0.1', port: 0 })
  port = (http.app.server.address() as AddressInfo).port
}

function ask(): ClientRequest {
  const headers = { 'content-type': 'application/json', accept: 'text/csv' }
  const asked = request({ host: '127.0.0.1', port, method: 'POST', path: '/api/v1/query', headers })
  asked.end('{"database":"users","sql":"SELECT 1"}')
  return asked
}

it('waits for an answer that a client still reads, and refuses new queries meanwhile', async () => {
  await serve()
  const rows = 400
  node.answer = () =>
    Promise.resolve(
      responseOf(
        [{ name: 'text', type: 'text' }],
        Array.from({ length: rows }, () => ['x'.repeat(32 << 10)]),
      ),
    )
  // An idle connection and an event stream must not hold up the stop.
  await once(connect(port, '127.0.0.1'), 'connect')
  const events = request({ host: '127.0.0.1', port, path: '/api/v1/events' }).end()
  await once(events, 'response')
  const [response] = (await once(ask(), 'response')) as [IncomingMessage]

  node.isDraining = true
  let isDrained = false
  const drained = http.drain(60_000).then(() => {
    isDrained = true
  })
  const [refusal] = (await once(ask(), 'response')) as [IncomingMessage]
  expect(refusal.statusCode).toBe(503)
  expect(refusal.headers).toMatchObject({ 'retry-after': '1', connection: 'close' })
  expect(JSON.parse(await text(refusal))).toMatchObject({ code: 'ERR_DRAINING' })
  expect((await fetch(`http://127.0.0.1:${port}/health/ready`)).status).toBe(503)
  expect(isDrained).toBe(false)

  expect((await text(response)).length).toBeGreaterThan(rows * (32 << 10))
  expect(response.trailers['x-reedbase-rows']).toBe(String(rows))
  await drained
})

it('stops waiting for a client that reads nothing when the time is over', async () => {
  await serve()
  node.answer = () =>
    Promise.resolve(
      responseOf(
        [{ name: 'text', type: 'text' }],
        Array.from({ length: 2_000 }, () => ['x'.repeat(32 << 10)]),
      ),
    )
  const [response] = (await once(ask(), 'response')) as [IncomingMessage]
  response.on('error', () => undefined)
  let isDrained = false
  void http.drain(5_000).then(() => {
    isDrained = true
  })
  node.clock.advance(4_999)
  expect(isDrained).toBe(false)
  node.clock.advance(1)
  await until('the drain to end', () => isDrained)
})
