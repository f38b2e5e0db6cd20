import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  loadNodeConfiguration,
  type NodeConfiguration,
} from '../../../../src/node/config/options.ts'

let cwd = ''
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'reedbase-configuration-'))
  mkdirSync(join(cwd, '.reedbase'))
})
afterEach(() => {
  rmSync(cwd, { recursive: true })
})

const load = (
  flags: Record<string, unknown> = {},
  env: Record<string, string> = {},
): NodeConfiguration => loadNodeConfiguration({ flags, env, cwd })
const write = (path: string, text: string): void => {
  writeFileSync(join(cwd, path), text)
}

describe('the configuration file', () => {
  it.each([
    ['a registered database', { databases: ['other=./other'] }, ['shop'], []],
    ['a saved setting', { databases: ['shop=./x.duckdb,role=primary'] }, [], ['shop.archive']],
    ['a follower', { follow: ['shop'] }, [], ['shop.archive']],
  ])(
    'keeps the archive of %s beside itself, whatever the flags',
    (_, flags, databases, settings) => {
      write(
        '.reedbase/reedbase.yaml',
        'databases: { shop: { path: ./shop.duckdb, role: primary, archive: ./backups } }\n',
      )
      write('.reedbase/registered.json', JSON.stringify({ databases, settings }))
      const shop = load(flags).options.databases.find(({ name }) => name === 'shop')
      expect(shop?.archive?.url).toBe(join(cwd, '.reedbase/backups'))
    },
  )

  it('is the one in the data folder by default', () => {
    write('.reedbase/reedbase.yaml', 'name: local1\ndatabases: { users: ./users }\n')
    const { options, file } = load()
    expect([options.name, options.databases[0]?.path, file]).toEqual([
      'local1',
      join(cwd, '.reedbase/users'),
      join(cwd, '.reedbase/reedbase.yaml'),
    ])
  })

  it('is found through the flag or environment variable of the data folder', () => {
    mkdirSync(join(cwd, 'data'))
    write('data/reedbase.yaml', 'name: other\n')
    expect([
      load({ dataDir: 'data' }).options.name,
      load({}, { REEDBASE_DATA_DIR: 'data' }).options.name,
    ]).toEqual(['other', 'other'])
  })

  it('may be missing in the data folder', () => {
    expect(load()).toMatchObject({
      file: join(cwd, '.reedbase/reedbase.yaml'),
      options: { databases: [] },
    })
  })

  it('is only the named one when one is named', () => {
    write('.reedbase/reedbase.yaml', 'name: local1\n')
    write('mine.yaml', 'rack: r1\n')
    for (const { options, file } of [
      load({ config: 'mine.yaml' }),
      load({}, { REEDBASE_CONFIG: 'mine.yaml' }),
    ])
      expect([options.rack, options.name === 'local1', file]).toEqual([
        'r1',
        false,
        join(cwd, 'mine.yaml'),
      ])
  })

  it('must not name another data folder than the one it is in', () => {
    write('.reedbase/reedbase.yaml', 'dataDir: ./elsewhere\n')
    expect(() => load()).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        message: expect.stringContaining('sets dataDir to') as string,
      }),
    )
    write('.reedbase/reedbase.yaml', 'dataDir: .\n')
    expect(load().options.dataDir).toBe(join(cwd, '.reedbase'))
  })

  it('reports an error in the file with its line', () => {
    write('.reedbase/reedbase.yaml', 'name: local1\npingInterval: 30\n')
    expect(() => load()).toThrow('.reedbase/reedbase.yaml:2 pingInterval is 30')
  })
})

describe('settings that override the file', () => {
  it('are reported by key, flags before environment variables', () => {
    expect([
      ...load(
        { databases: ['users=./u'], pingInterval: '10s' },
        { REEDBASE_PING_INTERVAL: '20s', REEDBASE_RACK: 'r1' },
      ).overriddenBy,
    ]).toEqual([
      ['pingInterval', '--ping-interval'],
      ['rack', 'REEDBASE_RACK'],
      ['databases', '--db'],
    ])
  })

  it('also override a text that is only checked', () => {
    write('.reedbase/reedbase.yaml', 'pingInterval: 40s\n')
    const { withText } = load({ rack: 'r1' })
    expect(withText('rack: r2\ncpuThreshold: 70\n')).toMatchObject({
      rack: 'r1',
      cpuThresholdPercent: 70,
      pingIntervalMs: 30_000,
    })
    expect(() => withText('colour: red\n')).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_UNKNOWN' }),
    )
    // The error has no line number, because the text is not in the file.
    expect(() => withText('pingTimeout: 5s\npingInterval: 1s\n')).toThrow(
      expect.objectContaining({
        message: expect.stringMatching(
          /^the new pingTimeout in \S* \(5s\) must be below the new pingInterval in \S*reedbase\.yaml \(1s\)$/,
        ) as string,
      }),
    )
  })
})
