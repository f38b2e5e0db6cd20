import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { ConfigFile } from '../../../../src/node/config/config-file.ts'
import {
  loadNodeConfiguration,
  type NodeConfiguration,
  type NodeOptions,
} from '../../../../src/node/config/options.ts'
import { describeReload, Reloading } from '../../../../src/node/control/reloading.ts'
import { createRecordingLog, type RecordingLog } from '../../../support/log.ts'

let folder = ''
let log: RecordingLog
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'reload-'))
  log = createRecordingLog()
})
afterEach(() => {
  rmSync(folder, { recursive: true })
})

function write(text: string): void {
  writeFileSync(join(folder, 'reedbase.yaml'), text)
}

function open(text: string) {
  write(text)
  const configuration = loadNodeConfiguration({
    flags: { dataDir: folder, rack: 'r1' },
    env: {},
    cwd: folder,
  })
  return { configuration, reloading: startReloading(configuration) }
}

function startReloading(configuration: NodeConfiguration): Reloading {
  return new Reloading({ own: configuration, configuration, settings: [], log })
}

describe('Reloading', () => {
  it('applies what parts can change, and names the rest until the restart', async () => {
    const { reloading } = open('alerts:\n  webhook: http://a/\ndrain: 5s\n')
    const webhooks: Array<string | null> = []
    reloading.add(['alerts.webhook'], ({ alerts: { webhook } }) => ({
      apply: () => webhooks.push(webhook),
    }))
    write('alerts:\n  webhook: http://b/\ndrain: 7s\nrack: r2\n')
    // The flag --rack wins over the file.
    const first = {
      changed: ['alerts.webhook'],
      needsRestart: ['drain'],
      overridden: ['rack (by --rack)'],
    }
    expect(await reloading.run()).toEqual(first)
    expect(log.lines.join()).toContain('Reloaded alerts.webhook. Restart the node to apply drain')
    expect(await reloading.run()).toEqual({ ...first, changed: [] })
    expect(webhooks).toEqual(['http://b/', 'http://b/'])
  })

  it('names the databases of the file that --db hides or changes', async () => {
    const flags = { dataDir: folder, rack: 'r1', databases: ['same=a,threads=2', 'moved=b'] }
    const reloading = startReloading(loadNodeConfiguration({ flags, env: {}, cwd: folder }))
    write('rack: r1\ndatabases: { same: { path: ./a, threads: 2 }, moved: ./c, added: ./d }\n')
    expect((await reloading.run()).overridden).toEqual([
      'databases.moved (by --db)',
      'databases.added (by --db)',
    ])
  })

  it('changes nothing when the file or one part refuses', async () => {
    const { reloading } = open('alerts:\n  webhook: http://a/\n')
    const applied: string[] = []
    let problem: Error | null = new Error('the key does not fit')
    reloading.add(['alerts.webhook'], () => ({ apply: () => applied.push('alerts') }))
    reloading.add(['http.tlsCert'], () => {
      if (problem !== null) throw problem
      return { changed: ['http.tlsCert'], apply: () => applied.push('http') }
    })
    write('alerts:\n  webhook: http://b/\n')
    await expect(reloading.run()).rejects.toThrow('the key does not fit')
    problem = null
    write('alerts: [\n')
    await expect(reloading.run()).rejects.toMatchObject({ code: 'ERR_CONFIG_FILE' })
    expect(applied).toEqual([])
    write('alerts:\n  webhook: http://b/\n')
    expect((await reloading.run()).changed).toEqual(['alerts.webhook', 'http.tlsCert'])
    expect(applied).toEqual(['alerts', 'http'])
  })

  it('names an option that its part can change only at the start', async () => {
    const { reloading } = open('')
    reloading.add(['http.tlsCert', 'http.tlsKey'], () => ({
      needsRestart: ['http.tlsCert'],
      apply: () => undefined,
    }))
    write('http:\n  tlsCert: a\n  tlsKey: b\n')
    expect(await reloading.run()).toEqual({
      changed: ['http.tlsKey'],
      needsRestart: ['http.tlsCert'],
    })
  })

  it('does not report changes that commands have made and applied', async () => {
    const { configuration, reloading } = open('drain: 5s\n')
    const file = new ConfigFile({
      path: configuration.file,
      check: () => undefined,
      handleChanged: (before, after) => {
        reloading.handleOwnChange(before, after)
      },
    })
    write('drain: 7s\n')
    await file.change(
      (tree) => {
        tree.set(['databases', 'users'], './users')
      },
      () => undefined,
    )
    expect(await reloading.run()).toEqual({ changed: [], needsRestart: ['drain'] })
  })

  it('reads only files again when a program gave the options', async () => {
    const { configuration } = open('')
    const seen: NodeOptions[] = []
    const reloading = new Reloading({ own: configuration, configuration: null, settings: [], log })
    reloading.add(['http.tokenFile'], (options) => {
      seen.push(options)
      return { changed: ['http.tokenFile'], apply: () => undefined }
    })
    expect(await reloading.run()).toEqual({ changed: ['http.tokenFile'], needsRestart: [] })
    expect(seen).toEqual([configuration.options])
  })
})

describe('settings of the whole mesh', () => {
  it('apply where the file names no option, also to a part that is added later', async () => {
    const { reloading } = open('strategy: locality\n')
    await reloading.changeSettings([
      { key: 'strategy', value: 'adaptive' },
      { key: 'cpuThreshold', value: '70' },
    ])
    const seen: Array<readonly [string, number]> = []
    const prepare = ({ strategy, cpuThresholdPercent }: NodeOptions) => ({
      apply: () => seen.push([strategy, cpuThresholdPercent]),
    })
    reloading.add(['strategy', 'cpuThreshold'], prepare)
    expect(await reloading.run()).toEqual({ changed: [], needsRestart: [] })
    expect(seen).toEqual([
      ['locality', 70],
      ['locality', 70],
    ])
    write('')
    expect(await reloading.run()).toEqual({ changed: ['strategy'], needsRestart: [] })
    expect(seen.at(-1)).toEqual(['adaptive', 70])
    expect([...reloading.settingStates.values()].map(({ kind }) => kind)).toEqual([
      'applied',
      'applied',
    ])
  })

  it('give way to what a command writes into the file', async () => {
    const { configuration, reloading } = open('')
    const file = new ConfigFile({
      path: configuration.file,
      check: () => undefined,
      handleChanged: (before, after) => {
        reloading.handleOwnChange(before, after)
      },
    })
    const intervals: number[] = []
    reloading.add(['pingInterval'], ({ pingIntervalMs }) => ({
      apply: () => intervals.push(pingIntervalMs),
    }))
    await reloading.changeSettings([{ key: 'pingInterval', value: '10s' }])
    await file.change(
      (tree) => {
        tree.set(['pingInterval'], '20s')
      },
      () => undefined,
    )
    await reloading.changeSettings([{ key: 'pingInterval', value: '15s' }])
    expect(intervals).toEqual([10_000])
    expect(reloading.settingStates.get('pingInterval')).toMatchObject({ kind: 'overridden' })
  })

  it('change nothing when a part refuses', async () => {
    const { reloading } = open('')
    reloading.add(['strategy'], () => {
      throw new Error('not now')
    })
    const settings = [{ key: 'strategy', value: 'adaptive' }]
    await expect(reloading.changeSettings(settings)).rejects.toThrow('not now')
    expect(reloading.settingStates.size).toBe(0)
  })
})

it.each([
  [[], [], 'Reloaded; nothing to apply'],
  [['a', 'b'], [], 'Reloaded a, b'],
  [[], ['c'], 'Reloaded; nothing to apply. Restart the node to apply c'],
])('describes %j and %j', (changed, needsRestart, text) => {
  expect(describeReload({ changed, needsRestart })).toBe(text)
})
