/** The restrictions of a URL, against a scripted server that records what the node sends. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createSecureContext, TLSSocket } from 'node:tls'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { cancelByKey } from '../../../../src/engines/postgres/connections/cancel-request.ts'
import { parseConnectionTarget } from '../../../../src/engines/postgres/connections/connection-target.ts'
import {
  clientConfig,
  MeshClient,
} from '../../../../src/engines/postgres/connections/mesh-client.ts'
import { certificate, certificateKey } from '../../mesh/libp2p/certificate.ts'

const SSL_REQUEST = 80_877_103
const TLS_HANDSHAKE = 0x16

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`, 'latin1')
  bytes.writeInt32BE(bytes.length - 1, 1)
  return bytes
}
const request = (code: number, rest = ''): Buffer =>
  message('R', `\0\0\0${String.fromCharCode(code)}${rest}`)
const READY = message('Z', 'I')
const WELCOME = Buffer.concat([request(0), message('K', '\0\0\0\x01\0\0\0\x02'), READY])
const CLEARTEXT = request(3)
const MD5 = request(5, 'salt')
const SCRAM = request(10, 'SCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0')

interface Visit {
  readonly isDirect: boolean
  readonly serverName: unknown
  readonly received: Buffer[]
  readonly closed: Promise<unknown>
}

/** Creates a client for a server that answers each of its messages with the next of `answers`. */
async function scripted(
  query: string,
  answers: readonly Buffer[],
  protocols = ['postgresql'],
): Promise<{ client: MeshClient; visits: Visit[] }> {
  const visits: Visit[] = []
  const secureContext = createSecureContext({ cert: certificate, key: certificateKey })
  const serve = async (socket: Socket): Promise<void> => {
    await once(socket, 'readable')
    const first = socket.read() as Buffer
    const isDirect = first[0] === TLS_HANDSHAKE
    if (isDirect) socket.unshift(first)
    else socket.write(first.readInt32BE(4) === SSL_REQUEST ? 'S' : 'N')
    const alpn = protocols.length === 0 ? {} : { ALPNProtocols: protocols }
    const tls = new TLSSocket(socket, { isServer: true, secureContext, ...alpn })
    const closed = new Promise((resolve) => tls.on('error', resolve).on('close', resolve))
    const received: Buffer[] = []
    tls.on('data', (chunk: Buffer) => {
      if (received.length === 0)
        visits.push({ isDirect, serverName: tls.servername, received, closed })
      const answer = answers[received.push(chunk) - 1]
      // A cancel request has 16 bytes.
      if (answer === undefined || chunk.length === 16) tls.end()
      else tls.write(answer)
    })
  }
  const server = createServer((socket) => void serve(socket)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const url = `postgres://mesh@localhost:${port}/d?${query}`
  const client = new MeshClient(clientConfig(parseConnectionTarget('d', url)))
  client.on('error', () => undefined)
  onTestFinished(() => {
    client.connection.stream.destroy()
    server.close()
  })
  return { client, visits }
}

beforeEach(() => {
  vi.stubEnv('PGPASSWORD', 'secret')
})
afterEach(() => {
  vi.unstubAllEnvs()
})

describe('a login', () => {
  it.each([
    ['require_auth=scram-sha-256', 'by password', CLEARTEXT],
    ['require_auth=!password', 'by password', CLEARTEXT],
    ['require_auth=none', 'by md5', MD5],
    ['require_auth=md5', 'by scram-sha-256', SCRAM],
    ['require_auth=!none', 'no authentication', WELCOME],
    ['require_auth=scram-sha-256', 'no authentication', READY],
    ['channel_binding=require', 'without channel binding', CLEARTEXT],
    ['channel_binding=require', 'without channel binding', request(10, 'SCRAM-SHA-256\0\0')],
    ['channel_binding=require', 'without channel binding', WELCOME],
    ['require_auth=!gss', 'cannot make', request(7)],
    ['require_auth=!gss', 'cannot make (OAUTHBEARER)', request(10, 'OAUTHBEARER\0\0')],
  ])('with %s is refused (%s) before anything more is sent', async (query, reason, answer) => {
    const { client, visits } = await scripted(query, [answer, WELCOME])
    await expect(client.connect()).rejects.toThrow(reason)
    await visits[0]?.closed
    expect(visits[0]?.received).toHaveLength(1)
  })

  it.each([
    ['require_auth=password', [CLEARTEXT, WELCOME]],
    ['require_auth=!password,!none', [MD5, WELCOME]],
    ['require_auth=!password', [WELCOME]],
  ])('with %s succeeds where the server agrees', async (query, answers) => {
    const { client, visits } = await scripted(query, answers)
    await client.connect()
    expect(visits[0]?.received).toHaveLength(answers.length)
  })

  it('is refused when the server breaks off SCRAM before its own proof', async () => {
    const { client } = await scripted('require_auth=scram-sha-256', [SCRAM, WELCOME])
    await expect(client.connect()).rejects.toThrow('has not proved')
  })

  it('is refused over direct TLS that is not meant for PostgreSQL', async () => {
    const { client } = await scripted('sslmode=require&sslnegotiation=direct', [WELCOME], [])
    await expect(client.connect()).rejects.toThrow('not for PostgreSQL')
  })

  it('does not begin with a server that no authority vouches for', async () => {
    const { client, visits } = await scripted('sslrootcert=system', [WELCOME])
    await expect(client.connect()).rejects.toThrow('certificate')
    expect(visits).toEqual([])
  })
})

describe('a cancel request', () => {
  it.each([
    ['', { isDirect: false, serverName: 'localhost' }],
    ['sslsni=0', { isDirect: false, serverName: false }],
    ['sslmode=require&sslnegotiation=direct', { isDirect: true, serverName: 'localhost' }],
  ])('connects as its session did, with "%s"', async (query, visit) => {
    const { client, visits } = await scripted(query, [WELCOME])
    await client.connect()
    expect(await cancelByKey(client)).toBe(true)
    expect(visits).toMatchObject([visit, visit])
  })
})
