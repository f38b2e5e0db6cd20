import { describe, expect, it } from 'vitest'
import {
  isUrl,
  parseConnectionTarget,
} from '../../../../../src/engines/postgres/connections/connection-target.ts'

describe('the URL of a PostgreSQL database', () => {
  it('keeps its own settings to itself and shows no parameters', () => {
    expect(
      parseConnectionTarget(
        'users',
        'postgres://app@db1:5433/users?connections=3&passfile=/run/pass&sslmode=require',
      ),
    ).toEqual({
      shown: 'app@db1:5433/users',
      parameters: { user: 'app', host: 'db1', port: '5433', dbname: 'users', sslmode: 'require' },
      connectionsMax: 3,
      pool: 'transaction',
      passFile: '/run/pass',
      unknown: [],
      choice: { found: null },
    })
    expect(
      parseConnectionTarget('users', 'postgresql://app@/users?host=/var/run/postgresql'),
    ).toMatchObject({
      shown: 'app@/var/run/postgresql/users',
      parameters: { user: 'app', host: '/var/run/postgresql', dbname: 'users' },
      connectionsMax: 10,
      passFile: null,
    })
    expect(
      [
        'postgres://h/d',
        'PostgreSQL://h/d',
        ' postgres://h/d',
        'Postgres:/h/d',
        'http://h/d',
        './postgres',
        'users.duckdb',
        '/srv/postgres:/d',
        'postgres/d',
      ].map(isUrl),
    ).toEqual([true, true, true, true, true, false, false, false, false])
    expect(parseConnectionTarget('users', 'POSTGRES://app@DB1/Users')).toMatchObject({
      shown: 'app@DB1/Users',
    })
  })

  it('takes what libpq takes: several hosts, addresses, services, and other names of sslmode', () => {
    expect(
      parseConnectionTarget(
        'users',
        'postgres://a%40b@db1:5433,[::1],db3/us%20ers?target_session_attrs=primary&ssl=true',
      ),
    ).toMatchObject({
      shown: 'a@b@db1:5433,::1,db3/us ers',
      parameters: {
        user: 'a@b',
        host: 'db1,::1,db3',
        port: '5433,,',
        dbname: 'us ers',
        target_session_attrs: 'primary',
        sslmode: 'require',
      },
    })
    expect(parseConnectionTarget('users', 'postgres://?service=shop').shown).toBe('service shop')
    expect(parseConnectionTarget('users', 'postgres://h/d?pool=5').unknown).toEqual(['pool'])
    for (const [url, message] of [
      ['postgres://h/d?sslmod=verify-full', 'sslmod'],
      ['postgres://h/d?pool=sesion', 'pool'],
      ['postgres://h/d?sslmode=on', 'sslmode'],
      ['postgres://h:port/d', 'host'],
      ['postgres://h:70000/d', 'port'],
      ['postgres://h/d?user=%zz', 'percent'],
      ['postgres://h/d?target_session_attrs=master', 'target_session_attrs'],
    ] as const)
      expect(() => parseConnectionTarget('users', url), url).toThrow(message)
  })

  it('is refused with a password, without a database, and with an odd pool, and is not repeated', () => {
    for (const url of [
      'postgres://app:s3cret@db1/users',
      'postgres://app@db1/users?password=s3cret',
      'postgres://app@db1/?x=s3cret',
      'postgres://app@db1/users?connections=0&x=s3cret',
      'postgres://app@db1/users?connections=1001',
      'postgres://app@db1/users?passfile=',
      'postgres://s3cret:@[/x',
      'POSTGRES://app:s3cret@db1/users',
      'postgres:/app:s3cret@db1/users',
      ' postgres://app:s3cret@db1/users',
      'mysql://app:s3cret@db1/users',
    ]) {
      let refusal: unknown
      try {
        parseConnectionTarget('users', url)
      } catch (error) {
        refusal = error
      }
      expect(refusal, url).toMatchObject({ code: 'ERR_OPTION_INVALID' })
      expect(JSON.stringify(refusal) + String(refusal), url).not.toContain('s3cret')
    }
  })
})
