/** A port for clients on `0.0.0.0` takes the IP version that the node advertises. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { hostAddresses } from '../../../src/mesh/transport/host-addresses.ts'
import { listenAndFollow } from '../../../src/servers/listening/follow-address.ts'
import { VirtualClock } from '../../support/clock.ts'
import { silentLog } from '../../support/log.ts'

const hasIpv6 = hostAddresses().some(({ host }) => host === '::1')

it.each([
  ['0.0.0.0', '::1', hasIpv6 ? '::' : '0.0.0.0'],
  ['127.0.0.1', '::1', '127.0.0.1'],
])('on %s with %s advertised, listens on %s', async (host, advertised, expected) => {
  const server = createServer()
  onTestFinished(() => void server.close())
  const announced: string[] = []
  await listenAndFollow({
    serverName: 'HTTP',
    flag: '--http-listen',
    listen: { host, port: 0 },
    defaultAddress: { host: '127.0.0.1', port: 0 },
    log: silentLog,
    server,
    open: (address) => once(server.listen(address), 'listening'),
    node: {
      dataDir: tmpdir(),
      clock: new VirtualClock(),
      options: { advertise: { host: advertised, port: null } },
      onClose: () => undefined,
    },
    announce: (address) => Promise.resolve(void announced.push(address.host)),
  })
  expect([(server.address() as AddressInfo).address, ...announced]).toEqual([expected, expected])
})
