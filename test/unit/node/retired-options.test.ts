import { chmod, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseDocument } from 'yaml'
import { loadNodeConfiguration } from '../../../src/node/config/options.ts'
import { removeFromDocument } from '../../../src/node/config/retired/in-file.ts'
import { withoutRetiredFlags } from '../../../src/node/config/retired/in-start.ts'
import { migrateConfiguration } from '../../../src/node/config/retired/migrate.ts'
import { RETIRED_OPTIONS } from '../../../src/node/config/retired/options.ts'
import { OPTION_TABLE } from '../../../src/node/config/table.ts'
import type { SettingRecord } from '../../../src/node/mesh-settings/core/records.ts'
import { withoutRetiredSettings } from '../../../src/node/mesh-settings/retired-settings.ts'
import { ROUTING_OPTION_TABLE } from '../../../src/queries/routing/options.ts'
import { createRecordingLog } from '../../support/log.ts'

const hedge = { key: 'hedgeAfter', env: 'REEDBASE_HEDGE_AFTER', reason: 'none' }
const strategy = { key: 'strategy', values: ['random'], env: 'REEDBASE_STRATEGY', reason: 'none' }
const ofDatabase = { key: 'databases.*.strategy', values: ['random'], reason: 'none' }
const RETIRED = [hedge, strategy, ofDatabase]

it('no option is both retired and declared', () => {
  const declared = [...OPTION_TABLE, ...ROUTING_OPTION_TABLE].map(({ key }) => key)
  const gone = RETIRED_OPTIONS.filter(({ values }) => values === undefined)
  expect(gone.filter(({ key }) => declared.includes(key))).toEqual([])
})

describe('a configuration file', () => {
  const SAVED =
    '# Oslo\ncpuThreshold: 85 # busy\nrouting:\n  choice:\n    slowSharePerSecond: 0.5\n'

  async function folderWith(name: string, content: string | Buffer) {
    const dataDir = await mkdtemp(join(tmpdir(), 'retired-'))
    const file = join(dataDir, name)
    await writeFile(file, content)
    const start = async () => {
      const log = createRecordingLog()
      const flags = { dataDir, ...(name !== 'reedbase.yaml' && { config: file }) }
      const configuration = loadNodeConfiguration({ flags, env: {}, cwd: dataDir })
      await migrateConfiguration(configuration, log)
      expect(configuration.values['cpuThreshold']).toBe(85)
      return log.lines
    }
    return { file, start }
  }

  it('of the data folder loses the option, and the node logs that once', async () => {
    const { file, start } = await folderWith('reedbase.yaml', SAVED)
    expect(await start()).toEqual([
      expect.stringMatching(/slowSharePerSecond is gone: .* Removed it from .*reedbase\.yaml\.$/),
    ])
    expect(await readFile(file, 'utf8')).toBe('# Oslo\ncpuThreshold: 85 # busy\n')
    expect(await start()).toEqual([])
  })

  it('of the data folder becomes UTF-8 if it was UTF-16', async () => {
    const text = '# Tromsø\ncpuThreshold: 85\n'
    const { file, start } = await folderWith(
      'reedbase.yaml',
      Buffer.from(`\ufeff${text}`, 'utf16le'),
    )
    expect(await start()).toEqual([expect.stringContaining('as UTF-8')])
    expect(await readFile(file, 'utf8')).toBe(text)
    expect(await start()).toEqual([])
  })

  it.each([
    ['of the user', 'mine.yaml', 0o600],
    ['that is read-only', 'reedbase.yaml', 0o400],
  ])('%s stays as it is, and the node starts', async (_, name, mode) => {
    const { file, start } = await folderWith(name, SAVED)
    await chmod(file, mode)
    expect(await start()).toEqual([expect.stringContaining(`Remove it from ${file}`)])
    expect(await readFile(file, 'utf8')).toBe(SAVED)
  })

  it.each([
    ['hedgeAfter: 2s\nstrategy: nearest\n', 'strategy: nearest\n', [hedge]],
    ['name: a\nstrategy: random\n', 'name: a\n', [strategy]],
    [
      'databases:\n  a: ./a\n  b: &b { path: ./b, strategy: random }\n  c: *b\n',
      'databases:\n  a: ./a\n  b: &b { path: ./b }\n  c: *b\n',
      [ofDatabase],
    ],
  ])('%j becomes %j', (before, after, removed) => {
    const document = parseDocument(before)
    expect(removeFromDocument(document, RETIRED)).toEqual(removed)
    expect(document.toString()).toBe(after)
  })

  it('may name several levels in one key', () => {
    const document = parseDocument('routing.choice: { slowSharePerSecond: 1, slowRatio: 4 }\n')
    expect(removeFromDocument(document)).toHaveLength(1)
    expect(document.toJS()).toEqual({ 'routing.choice': { slowRatio: 4 } })
  })
})

it('flags and variables lose the retired options, values and settings of databases', () => {
  const flags = { hedgeAfter: '2s', strategy: 'nearest', databases: ['a=./a,strategy=random,x=1'] }
  const env = { REEDBASE_STRATEGY: 'random', REEDBASE_FOLLOW: 'b,strategy=random;c', TZ: 'UTC' }
  expect(withoutRetiredFlags({ flags, env, cwd: '/' }, RETIRED)).toEqual({
    kept: {
      flags: { strategy: 'nearest', databases: ['a=./a,x=1'] },
      env: { REEDBASE_FOLLOW: 'b;c', TZ: 'UTC' },
      cwd: '/',
    },
    removed: RETIRED,
  })
})

it('settings of the mesh count as removed, and keep their versions', () => {
  const records = Object.entries({
    hedgeAfter: '2s',
    strategy: 'nearest',
    'databases.a': '/srv/a,strategy=random',
    'databases.b': 'strategy=random',
  }).map(([key, value], version) => ({ key, value, version }) as SettingRecord)
  const { kept, removed } = withoutRetiredSettings(records, RETIRED)
  expect([...kept.values()].map(({ value, version }) => [version, value])).toEqual([
    [0, null],
    [1, 'nearest'],
    [2, '/srv/a'],
    [3, null],
  ])
  expect(removed).toEqual([hedge, ofDatabase])
  expect(withoutRetiredSettings(kept.values(), RETIRED).removed).toEqual([])
})
