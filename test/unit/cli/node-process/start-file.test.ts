import { describe, expect, it } from 'vitest'
import { startFileOf } from '../../../../src/cli/node-process/start-file.ts'

describe('startFileOf', () => {
  it('saves flags and variables for a restart, without secrets', () => {
    const flags = {
      config: 'my.yaml',
      name: 'local1',
      insecure: true,
      databases: ['a=./a', 'b=./b'],
      'alerts.webhook': 'https://example.net/secret',
      rack: undefined,
    }
    const env = {
      REEDBASE_RACK: 'r1',
      REEDBASE_TRACES_ENDPOINT: 'https://example.net/token',
      REEDBASE_CONFIG: 'x.yaml',
      PGPASSWORD: 'secret',
    }
    const start = startFileOf(flags, { dataDir: '/nowhere', env, cwd: '/nil' })
    expect(start).toEqual({
      args: ['--config=my.yaml', '--name=local1', '--insecure', '--db=a=./a', '--db=b=./b'],
      cwd: '/nil',
      env: { REEDBASE_RACK: 'r1', REEDBASE_CONFIG: 'x.yaml' },
      withheld: expect.arrayContaining([
        '--alerts-webhook',
        'REEDBASE_TRACES_ENDPOINT',
      ]) as string[],
      logFile: null,
      isEnvComplete: true,
    })
    expect(JSON.stringify(start)).not.toMatch(/secret|token/)
  })

  it('saves the URL of etcd unless it holds a password', () => {
    const save = (coordination: string) =>
      startFileOf({ coordination }, { dataDir: '/nowhere', env: {}, cwd: '/nil' })
    const args = ['--coordination=etcd://etcd1:2379']
    expect(save('etcd://etcd1:2379')).toMatchObject({ args, withheld: [] })
    expect(save('etcd://mesh:secret@etcd1')).toMatchObject({
      args: [],
      withheld: ['--coordination'],
    })
  })
})
