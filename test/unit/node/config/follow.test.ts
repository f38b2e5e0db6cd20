/** `--follow`, beside `--db`, variables and the configuration file. */
import { describe, expect, it } from 'vitest'
import { loadNodeConfiguration, parseNodeOptions } from '../../../../src/node/config/options.ts'
import type { OptionSources } from '../../../../src/node/config/sources.ts'
import { withoutDatabase, withoutSettings } from '../../../../src/node/config/start-flags.ts'

const sources = (flags: OptionSources['flags'], env = {}): OptionSources => ({
  flags,
  env,
  cwd: '/nowhere',
})
const databasesOf = (given: OptionSources, file = ''): unknown =>
  loadNodeConfiguration(given).withText(file).databases

describe('--follow', () => {
  it('adds databases to those of --db, with their settings', () => {
    const flags = { databases: ['a=./a'], follow: ['sales,bandwidth=10MB,threads=2', 'b'] }
    expect(databasesOf(sources(flags))).toMatchObject([
      { name: 'a', path: '/nowhere/a' },
      { name: 'sales', follow: { bandwidthBytes: 1e7 }, threads: 2, role: 'replica' },
      { name: 'b', follow: { bandwidthBytes: null } },
    ])
  })

  it('replaces only the database of its name in the file, also as a variable', () => {
    const given = sources({}, { REEDBASE_FOLLOW: 'sales; b' })
    expect(databasesOf(given, 'databases: {a: /a, sales: /sales}')).toMatchObject([
      { name: 'a', path: '/a' },
      { name: 'sales', path: '', follow: {} },
      { name: 'b', follow: {} },
    ])
  })

  it.each([
    [{ follow: ['sales=./sales'] }, 'takes no path'],
    [{ follow: ['sales,role=primary,strict'] }, '--follow for sales: remove role, strict'],
    [{ follow: ['sales,follow=false'] }, 'takes no setting follow'],
    [{ follow: ['sales,bandwith=1MB'] }, 'bandwidth'],
    [{ follow: ['sales,bandwidth=fast'] }, 'bandwidth is "fast"'],
    [{ follow: ['sales,keepSize=1GB'] }, 'keepSize needs keep'],
    [{ databases: ['sales=./s,keep=1h'] }, 'remove keep'],
    [{ follow: ['./sales'] }, 'takes a database name'],
    [{ follow: ['sales', 'sales'] }, '--follow names the database sales twice'],
    [{ follow: ['sales'], databases: ['sales=./s'] }, '--follow (sales) and --db (sales)'],
    [{ databases: ['sales=./s,bandwidth=1MB'] }, 'only a followed database takes'],
  ])('refuses %j', (flags, message) => {
    expect(() => databasesOf(sources(flags))).toThrow(message)
  })

  it.each([
    [{ follow: ['sales'] }, 'only a flag or a variable'],
    [{ databases: { sales: { follow: true, path: '/s' } } }, 'remove path'],
    [{ databases: { sales: { follow: true, tables: {} } } }, 'remove tables'],
    [{ databases: { sales: { follow: false } } }, 'no path'],
    [{ databases: { sales: { follow: 'maybe' } } }, 'follow is "maybe"'],
  ])('refuses the settings %j', (tree, message) => {
    expect(() => parseNodeOptions(tree, '/')).toThrow(message)
  })

  it('loses a database or a setting that a command has changed', () => {
    const given = sources({ follow: ['sales,threads=2,cpuThreshold=70', 'sales2'] })
    expect(withoutDatabase(given, 'sales').flags).toEqual({ follow: ['sales2'] })
    expect(withoutSettings(given, 'sales', ['cpuThreshold']).flags).toEqual({
      follow: ['sales,threads=2', 'sales2'],
    })
    expect(databasesOf(withoutDatabase(withoutDatabase(given, 'sales'), 'sales2'))).toEqual([])
  })
})
