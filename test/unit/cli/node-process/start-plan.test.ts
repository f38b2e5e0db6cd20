import { mkdir, mkdtemp, realpath, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type DataFolder, openDataFolder } from '../../../../src/base/files/data-folder.ts'
import { writeStartFile } from '../../../../src/node/restarts/start-file.ts'
import { startFileOf } from '../../../../src/cli/node-process/start-file.ts'
import { planStart, type StartPlan } from '../../../../src/cli/node-process/start-plan.ts'

let cwd: string
let running: DataFolder[]

beforeEach(async () => {
  cwd = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-plan-')))
  running = []
})

afterEach(async () => {
  for (const folder of running) await folder.release()
  await rm(cwd, { recursive: true })
})

const plan = (sources: readonly string[], flags = {}): Promise<StartPlan> =>
  planStart(flags, sources, { cwd, env: {} })

/** Starts a node as far as the next plan can see it. */
async function start(sources: readonly string[]): Promise<DataFolder> {
  const { flags, defaultName } = await plan(sources)
  const dataDir = join(cwd, String(flags['dataDir'] ?? '.reedbase'))
  const folder = await openDataFolder(dataDir)
  await writeStartFile(dataDir, startFileOf(flags, { dataDir, env: {}, cwd, defaultName }))
  running.push(folder)
  return folder
}

describe('planStart', () => {
  it.each([
    ['./sales', 'sales=./sales'],
    ['.', null],
    ['sales=./other', 'sales=./other'],
    ['./2024 sales.csv', '_2024_sales=./2024 sales.csv'],
    ['./v1.2', 'v1_2=./v1.2'],
    ['shop.duckdb,role=primary', 'shop=shop.duckdb,role=primary'],
    ['postgres://app@a:1,b:2/orders?x=/y', 'orders=postgres://app@a:1,b:2/orders?x=/y'],
  ])('names the database of %s', async (source, expected) => {
    await mkdir(join(cwd, 'v1.2'))
    await writeFile(join(cwd, 'shop.duckdb'), '')
    const { databases } = (await plan([source])).flags as { databases: string[] }
    expect(databases).toEqual([expected ?? expect.stringMatching(/^reedbase-plan-\w+=\.$/)])
  })

  it('refuses a source without a name', async () => {
    await expect(plan(['postgres://db.example.net'])).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
      nextStep: 'Put one in front: rdb start NAME=postgres://db.example.net',
    })
  })

  it('gives each node of a folder its own data folder, to which its databases return', async () => {
    expect((await plan(['./a'])).flags).toEqual({ databases: ['a=./a'] })
    const first = await start(['./a'])
    const second = await plan(['./b'])
    expect(second.flags).toEqual({ databases: ['b=./b'], dataDir: '.reedbase-2' })
    expect(second.notes).toHaveLength(1)
    const other = await start(['./b'])
    expect((await plan([])).flags).toEqual({ dataDir: '.reedbase-3' })
    await first.release()
    await other.release()
    expect((await plan(['./b'])).flags).toMatchObject({ dataDir: '.reedbase-2' })
    expect((await plan(['./c'])).flags).toEqual({ databases: ['c=./c'] })
  })

  it('refuses the command that already runs, but not another one', async () => {
    await start(['./a'])
    await expect(plan(['./a'])).rejects.toMatchObject({ code: 'ERR_DATA_DIR_LOCKED' })
    expect((await plan(['./a'], { seeds: ['b:1'] })).flags).toMatchObject({
      dataDir: '.reedbase-2',
    })
  })

  it('leaves a data folder that the user named, and keeps the name of its last start', async () => {
    const dataDir = join(cwd, 'state')
    expect(await plan([], { dataDir: 'state' })).toMatchObject({
      flags: { dataDir: 'state' },
      defaultName: hostname(),
    })
    await mkdir(dataDir)
    const last = startFileOf({}, { dataDir, env: {}, cwd, defaultName: 'vm-7' })
    await writeStartFile(dataDir, last)
    expect((await plan([], { dataDir: 'state' })).defaultName).toBe('vm-7')
  })
})
