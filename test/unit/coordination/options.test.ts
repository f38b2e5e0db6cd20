import { expect, it } from 'vitest'
import { loadNodeOptions } from '../../support/node-options.ts'

function read(coordination: string): unknown {
  return loadNodeOptions({ flags: { coordination }, env: {}, cwd: '/etc/mesh' }).coordination
}

const plain = {
  isEncrypted: false,
  user: null,
  password: null,
  passwordFile: null,
  caFile: null,
  certFile: null,
  keyFile: null,
}

it('lets the nodes agree among themselves unless it names etcd', () => {
  expect(loadNodeOptions({ flags: {}, env: {}, cwd: '/' }).coordination).toBe('on')
  expect(read('on')).toBe('on')
  expect(read('etcd://etcd1,[::1]:2380')).toEqual({
    ...plain,
    hosts: [
      { host: 'etcd1', port: 2379 },
      { host: '::1', port: 2380 },
    ],
  })
})

it('reads user, password and files of etcd', () => {
  const hosts = [{ host: 'etcd1', port: 2379 }]
  expect(read('etcd://mesh:p%40ss@etcd1')).toEqual({
    ...plain,
    hosts,
    user: 'mesh',
    password: 'p@ss',
  })
  const files = 'password-file=secret&cacert=ca.pem&cert=/own.pem&key=own.key'
  expect(read(`etcds://mesh@etcd1?${files}`)).toEqual({
    hosts,
    isEncrypted: true,
    user: 'mesh',
    password: null,
    passwordFile: '/etc/mesh/secret',
    caFile: '/etc/mesh/ca.pem',
    certFile: '/own.pem',
    keyFile: '/etc/mesh/own.key',
  })
})

it.each([
  ['off', 'is "off"; it takes on, or the URL of etcd'],
  ['etcd:/etcd1', 'is not a URL of etcd; write etcd://HOST:PORT'],
  ['etcd://etcd1:0', 'names a host without the form HOST:PORT'],
  [`etcd://${'a,'.repeat(16)}a`, 'names 17 hosts; at most 16 are used'],
  ['etcd://etcd1?ca=x', 'has an unknown parameter; there are password-file, cacert, cert, key'],
  ['etcd://etcd1?cacert=x', 'names TLS files; write etcds:// to use them'],
  ['etcds://etcd1?cert=x', 'needs both cert and key, or neither of them'],
  ['etcd://mesh@etcd1', 'needs one password for its user'],
  ['etcd://etcd1?password-file=x', 'has a password file but no user'],
  ['etcd://mesh:50%@etcd1', 'has a user or password that is not encoded'],
])('refuses %s with a next step', (url, problem) => {
  expect(() => read(url)).toThrow(`--coordination ${problem}`)
})

it('never repeats a password', () => {
  for (const url of ['etcd://mesh:hunter2@etcd1?x=y', 'http://mesh:hunter2@etcd1'])
    expect(() => read(url)).toThrow(expect.not.stringContaining('hunter2') as string)
})
