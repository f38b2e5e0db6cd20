import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { canTellUsers, hasLeft, isOwnUser } from '../../../src/base/callers/own-user.ts'

async function accepted(count: number) {
  const sockets: Socket[] = []
  const server = createServer({ allowHalfOpen: true }, (socket) => sockets.push(socket))
  await once(server.listen({ port: 0, host: '127.0.0.1', backlog: count }), 'listening')
  const { port } = server.address() as AddressInfo
  const clients = Array.from({ length: count }, () => connect(port, '127.0.0.1'))
  onTestFinished(() => {
    for (const socket of [...clients, ...sockets]) socket.destroy()
    server.close()
  })
  await vi.waitUntil(() => sockets.length === count, 30_000)
  return { sockets, clients }
}

it.runIf(await canTellUsers())('knows all connections that arrive together', async () => {
  const { sockets } = await accepted(450)
  expect(new Set(await Promise.all(sockets.map(isOwnUser)))).toEqual(new Set([true]))
})

it('admits no client that has closed its socket, whose row names no user', async () => {
  const { sockets, clients } = await accepted(1)
  await once(clients[0]!.destroy(), 'close')
  expect(await isOwnUser(sockets[0]!)).toBe(false)
  expect(hasLeft(sockets[0]!)).toBe(await canTellUsers())
})
