import { expect, it } from 'vitest'
import { decodeRoute, encodeRoute } from '../../../src/query-protocol/wire/routes.ts'
import { batchesOf, createPlane, localRoute, request, respond } from '../../support/query-plane.ts'

it.each([
  { isAlone: true, explain: true, transport: 'tls' },
  { isAlone: false, explain: true, transport: 'libp2p' },
  { isAlone: true, explain: false, transport: undefined },
])('reports the stream that carried a query: %j', async ({ isAlone, explain, transport }) => {
  const { client, streams } = createPlane(async () => respond(batchesOf(1, 1)))
  await client.warm('two')
  for (const stream of streams)
    Object.assign(stream, { isAlone, remote: { kind: 'peer', peerId: 'two' } })
  expect((await client.query('two', request({ explain }))).transport).toBe(transport)
})

it('ignores the transport of a later version', () => {
  const route = localRoute('one')
  expect(decodeRoute({ ...encodeRoute(route), transport: 'quic' })).toEqual(route)
})
