import { expect, it, vi } from 'vitest'
import { announcedHosts } from '../../../../src/mesh/transport/host-addresses.ts'
import { hostToBind } from '../../../../src/mesh/transport/sockets.ts'
import { silentLog } from '../../../support/log.ts'

const addresses = [
  { link: 'lo', host: '127.0.0.1' },
  { link: 'lo', host: '::1' },
  { link: 'docker0', host: '172.17.0.1' },
  { link: 'eth0', host: '10.0.0.1' },
  { link: 'eth0', host: 'fe80::1' },
  { link: 'eth0', host: 'fd00::1' },
  { link: 'eth1', host: '169.254.3.4' },
]

it.each([
  ['0.0.0.0', null, ['10.0.0.1', '172.17.0.1', '127.0.0.1']],
  ['0.0.0.0', '172.17.0.1', ['172.17.0.1', '10.0.0.1', '127.0.0.1']],
  ['::', null, ['fd00::1', '10.0.0.1', '172.17.0.1', '::1']],
  ['::', '10.0.0.1', ['10.0.0.1', 'fd00::1', '172.17.0.1', '::1']],
])('a listener on %s that prefers %s announces %j', (wildcard, preferred, hosts) => {
  expect(announcedHosts(wildcard, addresses, preferred)).toEqual(hosts)
})

it('announces no more addresses than a record holds, with the preferred one and loopback', () => {
  const many = Array.from({ length: 30 }, (_, at) => ({ link: `eth${at}`, host: `10.${at}.0.1` }))
  const hosts = announcedHosts('0.0.0.0', many, '10.29.0.1')
  expect([hosts.length, hosts[0], hosts.at(-1)]).toEqual([8, '10.29.0.1', '127.0.0.1'])
})

it('widens 0.0.0.0 only on a host without IPv4, and only with a cluster key', () => {
  const ipv6Only = addresses.filter(({ host }) => host !== '10.0.0.1')
  const options = { listen: { host: '0.0.0.0', port: 7400 }, advertise: null }
  const keyed = { clusterKeys: [new Uint8Array(32)], log: silentLog }
  const hosts = announcedHosts(hostToBind(options, ipv6Only, keyed), ipv6Only, null)
  expect(hosts).toEqual(['fd00::1', '172.17.0.1', '::1'])
  expect(hostToBind(options, addresses, keyed)).toBe('0.0.0.0')
  expect(hostToBind(options, addresses.slice(0, 2), keyed)).toBe('0.0.0.0')
  expect(hostToBind(options, ipv6Only, { ...keyed, clusterKeys: [] })).toBe('0.0.0.0')
})

function bind(host: string, advertised: string, keyCount: number, own = addresses) {
  const warn = vi.fn()
  const bound = hostToBind(
    { listen: { host, port: 7400 }, advertise: { host: advertised, port: null } },
    own,
    { clusterKeys: keyCount === 0 ? [] : [new Uint8Array(32)], log: { ...silentLog, warn } },
  )
  return [bound, warn.mock.calls.length]
}

it.each([
  ['0.0.0.0', 'fd00::1', '::', 0],
  ['0.0.0.0', 'FD00:0::1', '::', 0],
  ['0.0.0.0', '10.0.0.1', '0.0.0.0', 0],
  ['0.0.0.0', 'node.example', '0.0.0.0', 0],
  ['0.0.0.0', '2001:db8::1', '0.0.0.0', 1],
  ['::', '10.0.0.1', '::', 0],
  ['127.0.0.1', 'fd00::1', '127.0.0.1', 0],
])('on %s with %s advertised, binds %s with %i warnings', (host, advertised, ...expected) => {
  expect(bind(host, advertised, 1)).toEqual(expected)
})

it('widens 0.0.0.0 on a host without IPv4 that advertises a name', () => {
  const ipv6Only = addresses.filter(({ host }) => host !== '10.0.0.1')
  expect(bind('0.0.0.0', 'node.example', 1, ipv6Only)).toEqual(['::', 0])
})

it.each([
  ['0.0.0.0', 'fd00::1', 0],
  ['10.0.0.1', 'fd00::1', 1],
  ['fd00::1', '10.0.0.1', 1],
])('refuses to listen on %s and advertise %s with %i keys', (host, advertised, keyCount) => {
  expect(() => bind(host, advertised, keyCount)).toThrow(
    `advertises ${advertised}, but listens on ${host}`,
  )
})
