import { expect, it } from 'vitest'
import { replacementOf } from '../../../../src/mesh/transport/named-address.ts'

it.each([
  ['a new one in its subnet', ['10.0.0.7', '10.0.0.2', '10.0.1.7', 'fd00::1'], '10.0.0.7'],
  ['none of another subnet', ['10.0.1.7'], null],
  ['none that the host had before', ['10.0.0.2'], null],
  ['neither of two new ones', ['10.0.0.7', '10.0.0.8'], null],
])('replaces a lost address by %s', (_title, hosts, expected) => {
  const addresses = hosts.map((host) => ({ link: 'eth0', host, prefixBits: 24 }))
  expect(replacementOf('10.0.0.1', ['10.0.0.1', '10.0.0.2'], addresses)).toBe(expected)
})
