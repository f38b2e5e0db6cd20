/** Bugs in callbacks of real sockets and timers, for which Node.js would end the process. */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connectLocal } from '../../../src/base/local/connect-local.ts'
import { listenLocal } from '../../../src/base/local/listen-local.ts'
import { silentLog } from '../../../src/base/log.ts'
import { directSocket } from '../../../src/base/streams/direct-socket.ts'
import { pause } from '../../../src/base/time/clock.ts'
import { systemClock } from '../../../src/base/time/system-clock.ts'
import { listenForClients } from '../../../src/servers/listening/listen.ts'
import { takeUnexpected } from '../../support/unexpected-errors.ts'

const bug = new TypeError('a bug')
const throwBug = (): never => {
  throw bug
}

/** Serves HTTP, where the path /bug leads to `failing`. Returns the port. */
async function serve(failing: RequestListener): Promise<number> {
  const server = createServer((request, response) => {
    if (request.url === '/bug') failing(request, response)
    else response.end('fine')
  })
  onTestFinished(() => void server.close())
  const listen = { host: '127.0.0.1', port: 0 }
  const { port } = await listenForClients({
    serverName: 'HTTP',
    flag: '--http-listen',
    listen,
    defaultAddress: listen,
    log: silentLog,
    server,
    open: (address) => once(server.listen(address), 'listening'),
  })
  return port
}

describe('a bug ends only its own connection', () => {
  it.each<[string, RequestListener]>([
    ['a listener of the server', throwBug],
    ['a listener of a request', (request) => request.on('end', throwBug).resume()],
    ['a listener of the socket', ({ socket }) => socket.setTimeout(1, throwBug)],
    ['an error that nobody listens to', (_, response) => response.emit('error', bug)],
  ])('in %s', async (_, failing) => {
    const url = `http://127.0.0.1:${await serve(failing)}`
    await expect(fetch(`${url}/bug`)).rejects.toThrow('fetch failed')
    expect(takeUnexpected()).toEqual([bug])
    expect(await (await fetch(url)).text()).toBe('fine')
  })

  it('in a reader of a connection to a server', async () => {
    const socket = directSocket().on('data', throwBug)
    socket.connect(await serve(throwBug), '127.0.0.1').write('GET / HTTP/1.0\r\n\r\n')
    await once(socket, 'close')
    expect(takeUnexpected()).toEqual([bug])
  })

  it('in the handler of a local protocol', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'mesh-bug-'))
    const listener = await listenLocal(join(folder, 's'), { protocols: { '/bug': throwBug } })
    onTestFinished(() => listener.close().then(() => rm(folder, { recursive: true })))
    const stream = await connectLocal(listener.path, '/bug', {})
    stream.onBytes(() => undefined)
    await new Promise<void>((resolve) => stream.onEnd(resolve))
    await stream.close()
    expect(takeUnexpected()).toEqual([bug])
    expect(listener.counters().malformed).toBe(0)
  })
})

it('a bug in a timer ends nothing else', async () => {
  systemClock.setTimer(0, throwBug)
  await pause(systemClock, 0)
  expect(takeUnexpected()).toEqual([bug])
})
