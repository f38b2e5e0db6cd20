import { createServer, type AddressInfo } from 'node:net'
import { describe, expect, it } from 'vitest'
import { connectOnce } from '../../../src/base/streams/connect-once.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { probePort } from '../../../src/mesh/transport/port-probe.ts'

describe('a probe of a port', () => {
  it('distinguishes an open port from a closed one', async () => {
    const server = createServer((socket) => {
      socket.on('error', () => undefined)
    })
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve)
    })
    const { port } = server.address() as AddressInfo
    expect(
      await probePort(
        [`/ip4/127.0.0.1/tcp/${port}/p2p/12D3KooWLRPJAA5o6bCPaHYHsfXcPUuHV7oFuF1pXtYv1mQ3qyRa`],
        5000,
      ),
    ).toBe('open')
    await new Promise((resolve) => {
      server.close(resolve)
    })
    expect(await probePort([`/ip4/127.0.0.1/tcp/${port}`], 5000)).toBe('refused')
  })

  it('returns unknown for an address that it cannot connect to', async () => {
    for (const addresses of [[], ['nonsense'], ['/ip4/127.0.0.1/udp/1'], ['/ip4/127.0.0.1/tcp/0']])
      expect(await probePort(addresses, 200)).toBeNull()
  })

  it('finds a port refused although this process was busy beyond the timeout', async () => {
    const target = { host: '127.0.0.1', port: await freePort() }
    // The connect starts in the phase before the timers, so that they run before its answer is
    // read.
    await new Promise(setImmediate)
    const outcome = connectOnce(target, 1)
    await new Promise((resolve) => process.nextTick(resolve))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
    expect(await outcome).toBe('refused')
  })
})
