import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseConnectionTarget } from '../../../../../src/engines/postgres/connections/connection-target.ts'
import { clientConfig } from '../../../../../src/engines/postgres/connections/mesh-client.ts'
import { endpointsOf } from '../../../../../src/engines/postgres/target/server-addresses.ts'
import { serviceIn } from '../../../../../src/engines/postgres/target/service-file.ts'
import {
  CERTIFICATE,
  CERTIFICATE_KEY,
  EXPIRED_CERTIFICATE,
} from '../../../../integration/servers/loopback-certificate.ts'

describe('the endpoints of a PostgreSQL server', () => {
  const ways = (parameters: Record<string, string>): unknown[] =>
    endpointsOf(parameters).map(({ host, port, tls }) => [host, port, tls !== null])

  it('are tried with TLS and without it as sslmode says', () => {
    expect(ways({ host: 'a,b', port: '1,2' })).toEqual([
      ['a', 1, true],
      ['a', 1, false],
      ['b', 2, true],
      ['b', 2, false],
    ])
    expect(ways({ host: 'a', sslmode: 'allow' })).toEqual([
      ['a', 5432, false],
      ['a', 5432, true],
    ])
    expect(ways({ host: 'a,b', port: '7', sslmode: 'require' })).toEqual([
      ['a', 7, true],
      ['b', 7, true],
    ])
    expect(ways({ host: '/run/postgresql', sslmode: 'verify-full' })).toEqual([
      ['/run/postgresql', 5432, false],
    ])
    expect(() => endpointsOf({ host: 'a,b,c', port: '1,2' })).toThrow('2 ports for 3 hosts')
    // With an address the connection is TCP, whatever the host looks like.
    expect(ways({ host: '/run', hostaddr: '127.0.0.1', sslmode: 'require' })).toEqual([
      ['/run', 5432, true],
    ])
    expect(() => ways({ host: 'a,/run', requirepeer: 'postgres' })).toThrow('requirepeer')
    expect(ways({ host: 'a', requirepeer: 'postgres' })).toHaveLength(2)
  })

  it('take renewed files for the next connection, once these are usable', () => {
    const folder = mkdtempSync(join(tmpdir(), 'mesh-tls-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const [cert, key] = [join(folder, 'cert'), join(folder, 'key')]
    writeFileSync(cert, EXPIRED_CERTIFICATE)
    writeFileSync(key, CERTIFICATE_KEY)
    const files = `sslrootcert=${cert}&sslcert=${cert}&sslkey=${key}`
    const target = parseConnectionTarget('d', `postgres://db/d?sslmode=verify-full&${files}`)
    const { found } = clientConfig(target)
    const renewed = { ca: CERTIFICATE, cert: CERTIFICATE, key: CERTIFICATE_KEY }
    writeFileSync(cert, CERTIFICATE)
    expect(clientConfig(target, found).ssl).toMatchObject(renewed)
    writeFileSync(key, CERTIFICATE_KEY.slice(0, 80))
    expect(clientConfig(target, found).ssl).toMatchObject(renewed)
  })

  it('prove themselves as sslmode says', () => {
    const tls = (parameters: Record<string, string>): object =>
      endpointsOf({ host: 'db', ...parameters })[0]?.tls ?? {}
    expect(tls({ sslmode: 'require' })).toMatchObject({ rejectUnauthorized: false })
    expect(tls({ sslmode: 'verify-ca' })).toHaveProperty('checkServerIdentity')
    expect(tls({ sslmode: 'verify-ca', sslrootcert: import.meta.filename })).toMatchObject({
      rejectUnauthorized: true,
      checkServerIdentity: expect.any(Function) as unknown,
    })
    expect(tls({ sslmode: 'verify-full', hostaddr: '10.0.0.1' })).toMatchObject({
      rejectUnauthorized: true,
      servername: 'db',
    })
    expect(tls({ sslmode: 'verify-full' })).not.toHaveProperty('checkServerIdentity')
    const own = { sslcert: import.meta.filename, sslkey: import.meta.filename }
    expect(tls(own)).toHaveProperty('cert')
    expect(tls({ ...own, sslcertmode: 'disable' })).not.toHaveProperty('cert')
    expect(() => tls({ sslmode: 'verify-full', sslcrldir: import.meta.dirname })).toThrow(
      'no revocation list',
    )
    expect(() => tls({ sslrootcert: '/nowhere' })).toThrow('/nowhere')
  })
})

describe('a service file', () => {
  it('gives the parameters of one section', () => {
    const text =
      '# ours\n[other]\nhost=x\n\n[shop]\nhost = db1\nport=5433\nhost=late\n[shop]\nuser=u'
    expect(serviceIn(text, 'shop')).toEqual({ host: 'db1', port: '5433' })
    expect(serviceIn(text, 'sho')).toBeNull()
  })
})
