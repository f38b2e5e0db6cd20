import { describe, expect, it } from 'vitest'
import { readSeed } from '../../../../../src/mesh/membership/joining/options.ts'

describe('seeds', () => {
  it.each([
    ['10.0.0.1:7400', true],
    ['/ip4/10.0.0.1/tcp/7400/p2p/12D3', true],
    ['/dns4/a.b/tcp/1', true],
    ['10.0.0.1:0', false],
    ['/unix/tmp', false],
    ['/ip4/', false],
    ['/ip4/10.0.0.1/udp/0', false],
    ['/ip4/10.0.0.1/udp/7400/quic-v1', false],
    ['/ip4/10.0.0.1/tcp/7400/ws', true],
    ['/dnsaddr/a.b/p2p/12D3', true],
    ['/dnsaddr/a.b', true],
    ['dns:mesh.local:7400', true],
    ['dns:mesh.local', false],
    ['dns:10.0.0.1:7400', false],
    ['dns:mesh.local:0', false],
  ])('seed %j', (text, isSeed) => {
    expect(readSeed(text)).toBe(isSeed ? text : null)
  })

  it('dials a seed with /udp/ at the same TCP port', () => {
    expect(readSeed('/ip6/fd00::1/udp/7400')).toBe('/ip6/fd00::1/tcp/7400')
    expect(readSeed('/dns/udp/udp/7400/p2p/12D3')).toBe('/dns/udp/tcp/7400/p2p/12D3')
  })
})
