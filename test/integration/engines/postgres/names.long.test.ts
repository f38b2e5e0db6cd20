/** Connects to a server by name, with a resolver that the tests play. */
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import {
  MeshClient,
  type MeshClientConfig,
} from '../../../../src/engines/postgres/connections/mesh-client.ts'

/** AuthenticationOk and ReadyForQuery. */
const WELCOME = Buffer.from('520000000800000000' + '5a0000000549', 'hex')
const loopback = [{ address: '127.0.0.1', family: 4 }]

afterEach(() => void vi.restoreAllMocks())

async function openClient(): Promise<MeshClient> {
  const server = createServer((socket) => socket.once('data', () => socket.write(WELCOME)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const config = { host: 'localhost', port, user: 'u', ssl: false, connectionTimeoutMillis: 1_000 }
  const client = new MeshClient({ ...config, parameters: {}, found: {} } as MeshClientConfig)
  onTestFinished(() => client.end().then(() => void server.close()))
  return client
}

it('does not count the look-up against connect_timeout, and keeps the address', async () => {
  const client = await openClient()
  vi.spyOn(dns, 'lookup').mockImplementation(() => sleep(1_200, loopback as never))
  await client.connect()
  expect(client.host).toBe('127.0.0.1')
})

it('says that the look-up has failed', async () => {
  const client = await openClient()
  vi.spyOn(dns, 'lookup').mockRejectedValue(Object.assign(new Error('x'), { code: 'EAI_AGAIN' }))
  await expect(client.connect()).rejects.toMatchObject({
    code: 'EAI_AGAIN',
    message: 'the name cannot be resolved: no name server answers for localhost (EAI_AGAIN)',
  })
})

it.each(['ended', 'cut'])('stops waiting for a look-up when it is %s', async (how) => {
  const client = await openClient()
  const answer = Promise.withResolvers<never>()
  vi.spyOn(dns, 'lookup').mockReturnValue(answer.promise)
  const connecting = client.connect().catch((error: unknown) => error)
  if (how === 'ended') await client.end()
  else client.connection.stream.destroy()
  expect(await connecting).toMatchObject({ message: 'Connection terminated' })
  answer.resolve(loopback as never)
})
