import { describe, expect, it } from 'vitest'
import {
  type AddressEvidence,
  NO_EVIDENCE,
  routesOf,
} from '../../../../../../src/mesh/membership/addresses/core/routes.ts'

const at = (host: string, port = 7400): { host: string; port: number } => ({ host, port })

/** The routes as seen from 10.0.0.1, which has a Docker bridge and an IPv4 socket. */
function routes(hosts: readonly string[], evidence: Partial<AddressEvidence> = {}): unknown {
  const udp = at(hosts.find((host) => host !== '127.0.0.1') ?? '')
  return routesOf(
    { tcp: hosts.map((host) => at(host)), udp, isEverywhere: hosts.length > 1 },
    { ...NO_EVIDENCE, ...evidence },
    {
      isOwn: (host) => ['127.0.0.1', '172.17.0.1', '10.0.0.1'].includes(host),
      canSendTo: (host) => !host.includes(':'),
    },
  )
}

describe('a member that listens on every address', () => {
  // In the order of version 0.2.
  const hosts = ['127.0.0.1', '172.17.0.1', '192.168.5.2', '10.0.0.2']
  const [elsewhere, shared] = [at('192.168.5.2'), at('10.0.0.2')]

  it('is tried at all addresses of another host, and probed at none, until it is heard', () => {
    expect(routes(hosts)).toEqual({
      listener: null,
      dial: [elsewhere, shared],
      datagrams: [elsewhere, shared],
      needsDial: false,
    })
  })

  it.each([{ datagramFrom: shared }, { connectionFrom: shared.host }, { dialled: shared }])(
    'is reached where the evidence points: %j',
    (evidence) => {
      expect(routes(hosts, evidence)).toEqual({
        listener: shared,
        dial: [shared, elsewhere],
        datagrams: [shared],
        needsDial: false,
      })
    },
  )

  it('gets datagrams at all its addresses after a lost ping', () => {
    expect(routes(hosts, { datagramFrom: shared, isUnheard: true })).toMatchObject({
      listener: shared,
      datagrams: [shared, elsewhere],
    })
  })

  it('is not probed at a load balancer or a local proxy', () => {
    expect(routes(hosts, { dialled: at('10.9.9.9'), datagramFrom: shared })).toMatchObject({
      listener: shared,
    })
    expect(routes(hosts, { connectionFrom: '127.0.0.1' })).toMatchObject({ listener: null })
  })

  it('is reached by loopback on this host', () => {
    expect(routes(['10.0.0.1', '127.0.0.1'], { connectionFrom: '127.0.0.1' })).toMatchObject({
      listener: at('127.0.0.1'),
      datagrams: [at('127.0.0.1')],
    })
  })

  it('gets no datagram at an IPv6 address from an IPv4 socket', () => {
    expect(routes(['fd00::2', ...hosts], { dialled: at('fd00::2') })).toMatchObject({
      listener: at('fd00::2'),
      datagrams: [elsewhere, shared],
    })
  })
})

describe.each([[['192.168.1.2', '127.0.0.1']], [['192.168.1.2']]])('%j behind NAT', (hosts) => {
  const datagramFrom = at('10.0.0.9', 31_000)

  it('is answered where its datagrams come from, and not probed until a dial finds it', () => {
    expect(routes(hosts, { datagramFrom })).toMatchObject({
      listener: null,
      dial: expect.arrayContaining([at('10.0.0.9')]) as unknown,
      datagrams: expect.arrayContaining([datagramFrom]) as unknown,
      needsDial: true,
    })
    expect(routes(hosts, { datagramFrom, dialled: at('10.0.0.9') })).toMatchObject({
      listener: at('10.0.0.9'),
      needsDial: false,
    })
  })
})

it.each([{}, { datagramFrom: at('10.0.0.9', 31_000), dialled: at('10.0.0.2') }])(
  'an advertised address holds: %j',
  (evidence) => {
    const named = at('10.0.0.2')
    expect(routes([named.host], evidence)).toEqual({
      listener: named,
      dial: [named],
      datagrams: [named],
      needsDial: false,
    })
  },
)
