/**
 * Starts a node with each setting of the last release: as a flag, as an environment variable and
 * in the configuration file.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FakeProcess } from './internals.ts'
import {
  recordedFlags,
  recordedSettings,
  recordedText,
  LAST_RELEASE,
  type SettingName,
} from './recordings.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-released-settings-'))
})
afterAll(async () => {
  await rm(folder, { recursive: true, force: true })
})

/** Returns the options that `rdb start` hands to the node, which does not run. */
async function startedWith(
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<unknown> {
  let started: unknown
  const process = new FakeProcess({
    cwd: folder,
    env,
    node: () =>
      Promise.resolve({
        startOperatedNode: (options) => {
          started = options
          return Promise.resolve({
            done: Promise.resolve(),
            stop: () => Promise.resolve(),
            reload: () => Promise.resolve(),
          })
        },
      }),
  })
  const { code, stderr } = await process.run('start', ...args)
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return started
}

const optionsByFile = new Map<string, unknown>()

async function startedWithFile(content: unknown): Promise<unknown> {
  // YAML reads JSON.
  const text = JSON.stringify(content)
  if (!optionsByFile.has(text)) {
    const path = join(folder, 'settings.yaml')
    await writeFile(path, text)
    optionsByFile.set(text, await startedWith(['--config', path]))
  }
  return optionsByFile.get(text)
}

async function startedWithSetting(key: string, value: unknown): Promise<unknown> {
  return await startedWithFile(
    key.split('.').reduceRight((inner, name) => ({ [name]: inner }), value),
  )
}

type Setting = readonly [key: string, value: unknown]

/** Flattens groups; a mapping that has a flag, as databases, is one setting. */
function settingsOf(
  tree: object,
  names: Readonly<Record<string, SettingName>>,
  prefix = '',
): Setting[] {
  return Object.entries(tree).flatMap(([name, value]: [string, unknown]): Setting[] => {
    const key = `${prefix}${name}`
    const isGroup = typeof value === 'object' && value !== null && !(key in names)
    return isGroup ? settingsOf(value, names, `${key}.`) : [[key, value]]
  })
}

function textsOf(value: unknown, { texts }: SettingName): readonly string[] {
  return texts ?? (Array.isArray(value) ? value.map(String) : [String(value)])
}

describe(`settings of ${LAST_RELEASE}`, async () => {
  const { SETTINGS, NAMES } = await recordedSettings()
  const settings = settingsOf(SETTINGS, NAMES)
  const named = settings.flatMap(([key, value]) =>
    NAMES[key] === undefined ? [] : [[key, value, NAMES[key]] as const],
  )

  it.each(settings)('%s has its effect in the configuration file', async (key, value) => {
    expect(await startedWithSetting(key, value)).not.toEqual(await startedWithFile({}))
  })

  it.each(named)('%s has the same effect as a flag', async (key, value, name) => {
    const args =
      value === true ? [name.flag] : textsOf(value, name).flatMap((text) => [name.flag, text])
    expect(await startedWith(args)).toEqual(await startedWithSetting(key, value))
  })

  it.each(named)('%s has the same effect as an environment variable', async (key, value, name) => {
    const changed = await startedWith([], { [name.variable]: textsOf(value, name).join(';') })
    expect(changed).toEqual(await startedWithSetting(key, value))
  })

  it('are all keys of the configuration file', () => {
    const keys = recordedText('option-keys.txt').trim().split('\n')
    // The file has `follow` as a setting of a database.
    const inFile = keys.filter((key) => key !== 'follow')
    expect(settings.map(([key]) => key).toSorted()).toEqual(inFile.toSorted())
  })

  it('--follow and --database have the same effect as the configuration file', async () => {
    const shop = { follow: true, bandwidth: '10MB', keep: '24h', keepSize: '5GB' }
    const follow = 'shop,bandwidth=10MB,keep=24h,keepSize=5GB'
    const expected = await startedWithFile({ databases: { users: './users', shop } })
    const database = ['--database', 'users=./users']
    expect(await startedWith([...database, '--follow', follow])).toEqual(expected)
    expect(await startedWith(database, { REEDBASE_FOLLOW: follow })).toEqual(expected)
  })

  it('are all flags of `rdb start`, beside those that set no option', () => {
    const { start = [] } = recordedFlags()
    const others = [
      '--background',
      '--config',
      '--help-all',
      '--no-color',
      '--json',
      '--database',
      '--follow',
    ]
    expect(named.map(([, , { flag }]) => flag).toSorted()).toEqual(
      start.filter((flag) => !others.includes(flag)).toSorted(),
    )
  })
})
