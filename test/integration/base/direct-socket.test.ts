import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { afterEach, expect, it } from 'vitest'
import {
  directSocket,
  readDirectly,
  readFrom,
  writeTo,
} from '../../../src/base/streams/direct-socket.ts'
import { CERTIFICATE, CERTIFICATE_KEY } from '../servers/loopback-certificate.ts'

let server: Server
afterEach(() => {
  server.close()
})

async function serve(handle: (socket: Socket) => void): Promise<number> {
  server = createServer((accepted) => handle(readDirectly(accepted))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

async function read(socket: Socket, bytes: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    length += chunk.length
    if (length >= bytes) break
  }
  return Buffer.concat(chunks)
}

it('carries large data through a slow reader, in order', async () => {
  const data = Buffer.alloc(5 << 20, Buffer.from(Array.from({ length: 251 }, (_, index) => index)))
  const port = await serve((socket) => {
    socket.on('data', (chunk: Buffer) => {
      if (socket.write(chunk)) return
      socket.pause()
      socket.once('drain', () => socket.resume())
    })
  })
  const client = directSocket().connect(port, '127.0.0.1')
  client.write(data)
  expect((await read(client, data.length)).equals(data)).toBe(true)
  client.destroy()
})

it('keeps what comes before anybody listens', async () => {
  const accepted = Promise.withResolvers<Socket>()
  const port = await serve((socket) => accepted.resolve(socket))
  const client = connect(port, '127.0.0.1')
  client.write('early')
  const socket = await accepted.promise
  await once(socket, 'readable')
  expect((await read(socket, 5)).toString()).toBe('early')
  client.destroy()
})

it('lets the server close when its connections have', async () => {
  const port = await serve((socket) => socket.resume())
  const client = connect(port, '127.0.0.1')
  await once(server, 'connection')
  const closed = once(server, 'close')
  server.close()
  client.end()
  await closed
})

it('can be encrypted after plain bytes', async () => {
  const tls = createTlsServer({ cert: CERTIFICATE, key: CERTIFICATE_KEY })
  tls.on('secureConnection', (secured: TLSSocket) => secured.pipe(secured))
  const port = await serve((socket) => {
    socket.once('data', () => {
      socket.pause()
      socket.write('S')
      tls.emit('connection', socket)
    })
  })
  const plain = connect(port, '127.0.0.1')
  plain.write('please')
  await once(plain, 'data')
  const client = connectTls({ socket: plain, rejectUnauthorized: false })
  client.write('x'.repeat(200_000))
  expect(await read(client, 200_000)).toHaveLength(200_000)
  client.destroy()
})

it('keeps the order of small writes when the buffer of the system fills up', async () => {
  const data = Buffer.alloc(16 << 20, Buffer.from(Array.from({ length: 251 }, (_, index) => index)))
  const accepted = Promise.withResolvers<Socket>()
  const client = connect(await serve(accepted.resolve), '127.0.0.1')
  const socket = await accepted.promise
  let hasRoom = true
  for (let at = 0; at < data.length; at += 9_999)
    hasRoom = writeTo(socket, data.subarray(at, at + 9_999))
  expect(hasRoom).toBe(false)
  expect((await read(client, data.length)).equals(data)).toBe(true)
  socket.destroy()
})

it('writes nothing to the next owner of a descriptor', async () => {
  const port = await serve((socket) => socket.on('error', () => undefined).pipe(socket))
  const first = directSocket().connect(port, '127.0.0.1')
  first.on('error', () => undefined)
  await once(first, 'connect')
  writeTo(first, Buffer.from('first'))
  await read(first, 5)
  first.destroy()
  const next = connect(port, '127.0.0.1')
  await once(next, 'connect')
  writeTo(first, Buffer.from('late'))
  next.write('next')
  expect((await read(next, 4)).toString()).toBe('next')
})

it('gives a reader what came before it, and chunks that stay as they are', async () => {
  const accepted = Promise.withResolvers<Socket>()
  const client = connect(await serve(accepted.resolve), '127.0.0.1')
  client.write('early')
  const socket = await accepted.promise
  await once(socket, 'readable')
  const chunks: Buffer[] = []
  let received = Promise.withResolvers<void>()
  readFrom(socket, (chunk) => {
    chunks.push(chunk)
    received.resolve()
  })
  for (const text of ['one', 'two']) {
    client.write(text)
    while (!Buffer.concat(chunks).toString().endsWith(text)) {
      await received.promise
      received = Promise.withResolvers<void>()
    }
  }
  expect(Buffer.concat(chunks).toString()).toBe('earlyonetwo')
  client.destroy()
})

it('does not overtake what the stream has queued', async () => {
  const accepted = Promise.withResolvers<Socket>()
  const client = connect(await serve(accepted.resolve), '127.0.0.1')
  const socket = await accepted.promise
  socket.cork()
  socket.write('first ')
  writeTo(socket, Buffer.from('second'))
  socket.end()
  expect((await read(client, 12)).toString()).toBe('first second')
})
