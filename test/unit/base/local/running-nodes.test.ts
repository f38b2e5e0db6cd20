import { mkdir, mkdtemp, readdir, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type DataFolder, openDataFolder } from '../../../../src/base/files/data-folder.ts'
import { registerRunningNode, runningNodes } from '../../../../src/base/local/running-nodes.ts'
import { openUserFolder, writeRuntimeFile } from '../../../../src/base/local/runtime-file.ts'
import { chooseDataDir } from '../../../../src/base/local/choose-node.ts'
import { findLocalNode } from '../../../../src/base/local/find-node.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../support/log.ts'

let base: string
let folders: DataFolder[]

beforeEach(async () => {
  base = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-notes-')))
  vi.stubEnv('XDG_RUNTIME_DIR', await mkdtemp(join(tmpdir(), 'r')))
  folders = []
})

afterEach(async () => {
  for (const folder of folders) await folder.release()
  await rm(process.env.XDG_RUNTIME_DIR as string, { recursive: true })
  vi.unstubAllEnvs()
  await rm(base, { recursive: true })
})

async function startNode(name: string, folder = name) {
  const data = await openDataFolder(join(base, folder))
  folders.push(data)
  await writeRuntimeFile(data.path, {
    pid: process.pid,
    peerId: `12D3KooW${name}`,
    name,
    startedWallMs: 1_800_000_000_000,
    version: '0.2.0',
    tcpMultiaddrs: [],
    udp: '127.0.0.1:7400',
    socketPath: join(data.path, 'node.sock'),
  })
  const clock = new VirtualClock()
  const forget = await registerRunningNode(data.path, { clock, log: silentLog })
  return { dataDir: data.path, clock, forget, crash: () => data.release() }
}

const names = async (): Promise<string[]> =>
  (await runningNodes()).map(({ runtime }) => runtime.name)
const notes = async (): Promise<string[]> => await readdir(join(await openUserFolder(), 'nodes'))

describe('running nodes', () => {
  it('are listed until they stop', async () => {
    const two = await startNode('two')
    const one = await startNode('one')
    expect(await names()).toEqual(['one', 'two'])
    await two.forget()
    expect(await runningNodes()).toMatchObject([{ dataDir: one.dataDir, runtime: { name: 'one' } }])
  })

  it('that crashed are passed over, and their notes removed', async () => {
    await startNode('one')
    const { crash } = await startNode('two')
    await crash()
    expect(await notes()).toHaveLength(2)
    expect(await names()).toEqual(['one'])
    expect(await notes()).toHaveLength(1)
  })

  it('renew a note that the system has cleared away', async () => {
    const { clock, forget } = await startNode('one')
    await rm(process.env.XDG_RUNTIME_DIR as string, { recursive: true })
    await mkdir(process.env.XDG_RUNTIME_DIR as string)
    expect(await names()).toEqual([])
    clock.advance(10_000)
    await vi.waitFor(async () => {
      expect(await names()).toEqual(['one'])
    })
    await forget()
  })
})

describe('a caller without a data folder', () => {
  it('gets .reedbase of its folder, also if another node runs', async () => {
    await startNode('other')
    await mkdir(join(base, 'here', '.reedbase'), { recursive: true })
    expect(await chooseDataDir(join(base, 'here'))).toBe(join(base, 'here', '.reedbase'))
    await expect(findLocalNode(join(base, 'here', '.reedbase'))).rejects.toMatchObject({
      code: 'ERR_NO_NODE',
      message: expect.stringContaining(`other (${join(base, 'other')})`) as string,
    })
  })

  it('gets a further node that was started here while the first one is stopped', async () => {
    await mkdir(join(base, '.reedbase'))
    const second = await startNode('two', '.reedbase-2')
    await startNode('elsewhere', 'other/.reedbase')
    expect(await chooseDataDir(base)).toBe(second.dataDir)
    await startNode('one', '.reedbase')
    expect(await chooseDataDir(base)).toBe(join(base, '.reedbase'))
  })

  it('gets the node that runs, and .reedbase if none does', async () => {
    expect(await chooseDataDir(base)).toBe(join(base, '.reedbase'))
    const { dataDir } = await startNode('one')
    expect(await chooseDataDir(base)).toBe(dataDir)
  })

  it('has to choose among several by name, or by folder if they share one', async () => {
    const one = await startNode('one')
    const two = await startNode('two')
    await expect(chooseDataDir(base)).rejects.toMatchObject({
      code: 'ERR_SEVERAL_NODES',
      message: `several nodes run for this user: one (${one.dataDir}), two (${two.dataDir})`,
      nextStep: "Choose one, as with --node two, or in a program with connect({ node: 'two' }).",
    })
    expect(await chooseDataDir(base, 'one')).toBe(one.dataDir)
    await expect(chooseDataDir(base, 'three')).rejects.toMatchObject({ code: 'ERR_NO_NODE' })
    await startNode('two', 'twin')
    await expect(chooseDataDir(base, 'two')).rejects.toMatchObject({
      code: 'ERR_SEVERAL_NODES',
      nextStep: `Choose one by its folder: --data-dir ${two.dataDir}`,
    })
  })
})
