import { Socket } from 'node:net'
import { expect, it } from 'vitest'
import { type Connected, connectFirst } from '../../../../src/base/net/connect-first.ts'
import { VirtualClock } from '../../../support/clock.ts'

interface Race {
  readonly clock: VirtualClock
  readonly sockets: Socket[]
  readonly result: Promise<Connected>
}

/** The sockets connect to nothing; a test emits their events. */
function race(signal?: AbortSignal): Race {
  const clock = new VirtualClock()
  const sockets: Socket[] = []
  const createSocket = (): Socket => {
    const socket = new Socket()
    socket.connect = (): Socket => socket
    sockets.push(socket)
    return socket
  }
  const attempts = { port: 1, timeoutMs: 5_000, clock, signal, createSocket }
  return { clock, sockets, result: connectFirst(['192.0.2.1', '2001:db8::1'], attempts) }
}

it.each([
  [0, '192.0.2.1'],
  [1, '2001:db8::1'],
])('takes address %i if it answers late and the other never does', async (at, address) => {
  const { clock, sockets, result } = race()
  clock.advance(900)
  sockets[at]?.emit('connect')
  expect((await result).address).toBe(address)
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([at !== 0, at !== 1])
  expect(clock.pending).toBe(0)
})

it('goes on at once after a refusal, and names the error of each address', async () => {
  const { clock, sockets, result } = race()
  sockets[0]?.emit('error', Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
  expect(sockets).toHaveLength(2)
  clock.advance(5_000)
  await expect(result).rejects.toMatchObject({
    code: 'ECONNREFUSED',
    message: 'refused; connect to 2001:db8::1 port 1: timeout expired',
  })
})

it('ends all attempts when its signal aborts', async () => {
  const stop = new AbortController()
  const { clock, sockets, result } = race(stop.signal)
  stop.abort(new Error('stopped'))
  await expect(result).rejects.toThrow('stopped')
  expect([sockets.map(({ destroyed }) => destroyed), clock.pending]).toEqual([[true], 0])
})
