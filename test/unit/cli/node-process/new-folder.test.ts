import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openDataFolder } from '../../../../src/base/files/data-folder.ts'
import { undoOfNewFolder } from '../../../../src/cli/node-process/new-folder.ts'

const PEER = {
  peerId: 'p',
  name: 'b',
  tcpMultiaddrs: ['/ip4/127.0.0.1/tcp/1'],
  lastSeenWallMs: 1,
  hasLeft: false,
}
const MEMBERS = JSON.stringify({ version: 1, name: 'a', nameSinceWallMs: 1, members: [PEER] })
let dataDir: string
let undo: () => Promise<void>
const hasKey = (): boolean => existsSync(join(dataDir, 'identity.key'))

function put(name: string, text = ''): void {
  mkdirSync(dirname(join(dataDir, name)), { recursive: true })
  writeFileSync(join(dataDir, name), text)
}

beforeEach(() => {
  dataDir = join(mkdtempSync(join(tmpdir(), 'new-folder-')), 'node')
  undo = undoOfNewFolder(dataDir)
  put('identity.key')
})
afterEach(() => rmSync(dirname(dataDir), { recursive: true }))

it.each(['keyring', 'notes.txt', 'databases/a.duckdb', 'copies/a/archive.json', 'members.json'])(
  'keeps a folder with %s',
  async (name) => {
    put(name, MEMBERS)
    await undo()
    expect(hasKey()).toBe(true)
  },
)

it('keeps a folder that was there before, or that another node has taken', async () => {
  await undoOfNewFolder(dataDir)()
  const taken = await openDataFolder(dataDir)
  await undo()
  expect(hasKey()).toBe(true)
  await taken.release()
  await undo()
  expect([existsSync(dataDir), existsSync(dirname(dataDir))]).toEqual([false, true])
})
