import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { loadNodeConfiguration } from '../../../../src/node/config/options.ts'
import type { OptionSources } from '../../../../src/node/config/sources.ts'
import { withAbsolutePaths, withChange } from '../../../../src/node/config/start-flags.ts'
import { NextStart } from '../../../../src/node/restarts/next-start.ts'

let cwd = ''
let dataDir = ''
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'reedbase-next-start-'))
  dataDir = join(cwd, '.reedbase')
  mkdirSync(dataDir)
  writeFileSync(
    join(dataDir, 'reedbase.yaml'),
    `pingInterval: 50s
databases:
  hidden: /hidden
  stock: ./stock
  sales: { path: /sales, cpuThreshold: 85, memoryThreshold: 60 }
`,
  )
})
afterEach(() => {
  rmSync(cwd, { recursive: true })
})

function started(flags: OptionSources['flags'], env: OptionSources['env'] = {}) {
  const sources = { flags, env, cwd }
  const { overriddenBy } = loadNodeConfiguration(sources)
  const next = new NextStart({ dataDir, sources, overriddenBy, save: () => Promise.resolve() })
  return { sources, next }
}
const optionsOf = (sources: OptionSources) => loadNodeConfiguration(sources).options
const namesOf = (sources: OptionSources) => optionsOf(sources).databases.map(({ name }) => name)

describe.each([
  ['--db', (text: string) => started({ databases: [text] })],
  ['REEDBASE_DATABASES', (text: string) => started({}, { REEDBASE_DATABASES: text })],
])('a node started with %s', (source, start) => {
  it('keeps a registered database, and no other one of the file', async () => {
    const { sources, next } = start('sales=/sales')
    expect(await next.register('stock')).toEqual([])
    expect(optionsOf(sources).databases.map(({ path }) => path)).toEqual([
      '/sales',
      join(dataDir, 'stock'),
    ])
    expect(statSync(join(dataDir, 'registered.json')).mode & 0o077).toBe(0)
    await next.unregister('stock')
    expect(namesOf(sources)).toEqual(['sales'])
  })

  it('restarts without an unregistered database, which a new start serves again', async () => {
    const { sources, next } = start('sales=/sales')
    expect(await next.unregister('sales')).toEqual([expect.stringContaining(source)])
    expect([namesOf(next.sources), namesOf(sources)]).toEqual([[], ['sales']])
  })

  it('keeps a changed setting of its database at any start', async () => {
    const { sources, next } = start('sales=/sales')
    expect(await next.changeDatabase('sales', ['cpuThreshold'])).toEqual([])
    expect(optionsOf(sources).databases[0]?.thresholds).toEqual({ cpuPercent: 85 })
  })

  it('keeps a changed setting at a restart, although the flag names it', async () => {
    const { sources, next } = start('sales=/sales,cpuThreshold=70,threads=2')
    expect(await next.changeDatabase('sales', ['cpuThreshold'])).toHaveLength(1)
    expect([next.sources, sources].map((one) => optionsOf(one).databases[0])).toMatchObject([
      { threads: 2, thresholds: { cpuPercent: 85 } },
      { threads: 2, thresholds: { cpuPercent: 70 } },
    ])
  })
})

describe('the flags of a restart', () => {
  it('leave out an option that a command has saved', async () => {
    const { next } = started({ pingInterval: '10s' }, { REEDBASE_PING_INTERVAL: '20s' })
    await next.changeOption('pingInterval')
    expect(optionsOf(next.sources).pingIntervalMs).toBe(50_000)
  })

  it('replace and unset options, but not the data folder', () => {
    const { sources } = started({ name: 'a', datacenter: 'x' }, { REEDBASE_PING_INTERVAL: '20s' })
    const changed = withChange(sources, { flags: { name: 'b' }, unset: ['pingInterval'] })
    expect(optionsOf(changed)).toMatchObject({ name: 'b', datacenter: 'x', pingIntervalMs: 50_000 })
    expect(() => withChange(sources, { flags: {}, unset: ['dataDir'] })).toThrow('data folder')
  })

  it('take paths from the folder of the command', () => {
    const databases = ['a=./a,threads=2', 'b=postgres://h1,h2/b?connections=2']
    const flags = { databases, config: 'c.yaml', 'http.tlsKey': 'k', rack: 'r' }
    expect(withAbsolutePaths(flags, '/srv')).toEqual({
      databases: ['a=/srv/a,threads=2', databases[1]],
      config: '/srv/c.yaml',
      'http.tlsKey': '/srv/k',
      rack: 'r',
    })
  })
})
