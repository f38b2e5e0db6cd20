import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { parseConnectionTarget } from '../../../../../src/engines/postgres/connections/connection-target.ts'
import { parametersOf } from '../../../../../src/engines/postgres/target/connection-parameters.ts'
import { allowedLogins } from '../../../../../src/engines/postgres/target/login-rules.ts'

const folder = mkdtempSync(join(tmpdir(), 'mesh-service-'))
afterAll(() => {
  rmSync(folder, { recursive: true })
})

function resolve(query: string, env: NodeJS.ProcessEnv = {}): Record<string, string> {
  return parametersOf(parseConnectionTarget('d', `postgres://h/d?${query}`), env)
}

function fromService(query: string): Record<string, string> {
  const path = join(folder, 'services')
  writeFileSync(path, `[s]\n${query.replaceAll('&', '\n')}\n`)
  return resolve('service=s', { PGSERVICEFILE: path })
}

describe('the parameters of a connection', () => {
  it.each([
    ['gssencmode=require', { PGGSSENCMODE: 'require' }],
    ['sslmode=on', { PGSSLMODE: 'on' }],
    ['sslcertmode=require', { PGSSLCERTMODE: 'require' }],
    ['min_protocol_version=3.2', { PGMINPROTOCOLVERSION: 'latest' }],
    ['channel_binding=required', { PGCHANNELBINDING: 'required' }],
    ['target_session_attrs=master', { PGTARGETSESSIONATTRS: 'master' }],
    ['require_auth=gss,oauth', { PGREQUIREAUTH: 'scram' }],
    ['port=x', { PGPORT: '0' }],
    ['ssl_min_protocol_version=1.3', { PGSSLMINPROTOCOLVERSION: 'SSLv3' }],
    ['sslrootcert=system&sslmode=prefer', { PGSSLROOTCERT: 'system', PGSSLMODE: 'no-verify' }],
    ['sslnegotiation=direct', { PGSSLNEGOTIATION: 'direct' }],
    [
      'ssl_min_protocol_version=TLSv1.3&ssl_max_protocol_version=TLSv1.2',
      { PGSSLMINPROTOCOLVERSION: 'TLSv1.1', PGSSLMAXPROTOCOLVERSION: 'TLSv1' },
    ],
  ])('refuse %s from every source', (query, env) => {
    const name = query.slice(0, query.indexOf('='))
    expect(() => resolve(query)).toThrow(name)
    expect(() => fromService(query)).toThrow(name)
    expect(() => resolve('', env)).toThrow(name)
  })

  it.each([
    'replication=database',
    'scram_server_key=AAAA',
    'reqire_auth=md5',
    'channelBinding=require',
    'gssEncMode=require',
    'targetServerType=primary',
  ])('refuse %s, which has no variable', (query) => {
    const name = query.slice(0, query.indexOf('='))
    expect(() => resolve(query)).toThrow(name)
    expect(() => fromService(query)).toThrow(name)
  })

  it('refuse a service whose parameters stand elsewhere', () => {
    expect(() => fromService('service=other')).toThrow('another service')
    expect(() => fromService('ldap://directory/dc=x')).toThrow('LDAP')
  })

  it.each([
    'gssencmode=prefer&gssEncMode=disable&replication=false&sslcertmode=allow',
    'min_protocol_version=3.0&max_protocol_version=latest&ssl_min_protocol_version=tlsv1.2',
    'oauth_issuer=x&schema=public&currentSchema=x&supa=base-pooler.x&constructor=1',
    'require_auth=&ssl_max_protocol_version=',
  ])('accept %s, which restricts nothing', (query) => {
    expect(resolve(query)).toMatchObject({ sslmode: 'prefer' })
  })

  it.each([
    ['sslrootcert=system', {}, 'verify-full'],
    ['', { PGSSLROOTCERT: 'system' }, 'verify-full'],
    ['sslrootcert=system&sslmode=require', {}, 'verify-full'],
    ['sslrootcert=system', { PGSSLMODE: 'verify-ca' }, 'verify-full'],
    ['requiressl=1', { PGSSLMODE: 'disable' }, 'require'],
    ['requiressl=0', {}, 'prefer'],
    ['', { PGREQUIRESSL: '1' }, 'require'],
    ['', { PGREQUIRESSL: '1', PGSSLMODE: 'allow' }, 'allow'],
    ['sslmode=disable&ssl=true', {}, 'require'],
    ['sslmode=verify-full&requiressl=1', {}, 'verify-full'],
    ['ssl=false', {}, 'disable'],
  ])('take "%s" with %j for sslmode=%s', (query, env, sslmode) => {
    expect(resolve(query, env)).toMatchObject({ sslmode })
  })
})

describe('require_auth', () => {
  it('lists the logins that are allowed, or those that are not', () => {
    expect(allowedLogins('md5,gss,none')).toEqual(['md5', 'none'])
    expect(allowedLogins('!password,!md5')).toEqual(['scram-sha-256', 'none'])
    for (const malformed of ['md5,!none', '!md5,none', 'md5,md5', 'md5,', '!MD5', '!!md5'])
      expect(allowedLogins(malformed), malformed).toEqual([])
  })
})
