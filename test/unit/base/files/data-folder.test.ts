import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { isDataFolderLocked, openDataFolder } from '../../../../src/base/files/data-folder.ts'
import { loadOrCreateIdentity } from '../../../../src/mesh/identity.ts'
import { lockFile } from '../../../../src/base/files/file-lock.ts'
import { identifyProcess, isRunning } from '../../../../src/base/process/process-identity.ts'
import { hasProc } from '../../../support/system.ts'

let base: string

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'reedbase-folder-'))
})

afterEach(async () => {
  await rm(base, { recursive: true, force: true })
})

const claims = async (path: string): Promise<string[]> =>
  (await readdir(path)).filter((name) => name.startsWith('lock.'))

describe('isDataFolderLocked', () => {
  it('reports whether a running process holds the folder', async () => {
    expect(await isDataFolderLocked(join(base, 'nowhere'))).toBe(false)
    expect(await isDataFolderLocked(base)).toBe(false)
    const folder = await openDataFolder(base)
    expect(await isDataFolderLocked(base)).toBe(true)
    await folder.release()
    expect(await isDataFolderLocked(base)).toBe(false)
    // The claim of a process that ended without taking it back.
    await writeFile(
      join(base, `lock.${identifyProcess(process.pid).boot}.${process.pid}.1.0123456789ab`),
      '',
    )
    expect(await isDataFolderLocked(base)).toBe(false)
    await writeFile(join(base, 'file'), '')
    await expect(isDataFolderLocked(join(base, 'file'))).rejects.toMatchObject({
      code: 'ERR_DATA_DIR_UNUSABLE',
    })
  })
})

describe('a failed start', () => {
  it('takes back a folder that it created', async () => {
    const path = join(base, 'new')
    const folder = await openDataFolder(path)
    await loadOrCreateIdentity(folder)
    await folder.abandon()
    expect(await readdir(base)).toEqual([])
  })

  it('keeps a folder that was there, or that holds more than a key', async () => {
    const old = await openDataFolder(base)
    await loadOrCreateIdentity(old)
    await old.abandon()
    expect(await readdir(base)).toEqual(['identity.key'])
    const used = await openDataFolder(join(base, 'used'))
    await writeFile(join(used.path, 'keyring'), '')
    await used.abandon()
    expect(await readdir(used.path)).toEqual(['keyring'])
  })
})

describe('openDataFolder', () => {
  it('creates the folder for this user alone', async () => {
    const folder = await openDataFolder(join(base, 'new', 'deeper'))
    expect((await stat(folder.path)).mode & 0o777).toBe(0o700)
    await folder.release()
  })

  it('refuses a second process, also through another path, and names the first', async () => {
    const folder = await openDataFolder(base)
    const alias = `${base}-alias`
    await symlink(base, alias)
    try {
      for (const path of [base, alias]) {
        await expect(openDataFolder(path)).rejects.toMatchObject({
          code: 'ERR_DATA_DIR_LOCKED',
          message: `The data folder ${folder.path} is used by the process ${process.pid}.`,
          details: { pid: process.pid },
        })
      }
    } finally {
      await rm(alias)
    }
    expect(await claims(base)).toHaveLength(1)
    await folder.release()
  })

  it('can be opened again after a release, and released twice', async () => {
    const first = await openDataFolder(base)
    await first.release()
    const second = await openDataFolder(base)
    await first.release()
    await expect(openDataFolder(base)).rejects.toMatchObject({ code: 'ERR_DATA_DIR_LOCKED' })
    await second.release()
    expect(await claims(base)).toEqual([])
  })

  it('admits one of many processes that start at the same moment', async () => {
    for (let round = 0; round < 5; round++) {
      const results = await Promise.allSettled(
        Array.from({ length: 6 }, () => openDataFolder(base)),
      )
      const opened = results.filter((result) => result.status === 'fulfilled')
      expect(opened.length).toBeLessThanOrEqual(1)
      for (const { value } of opened) await value.release()
    }
    // Whatever they did to each other, nothing is left that would keep the next one out.
    await (await openDataFolder(base)).release()
  })

  it.runIf(hasProc)(
    'replaces the lock of a killed process, even when its id is reused',
    async () => {
      const self = identifyProcess(process.pid)
      const dead = [
        `lock.${self.boot}.${process.pid}.${self.startTicks - 1}.0123456789ab`,
        `lock.deadbeef.${process.pid}.${self.startTicks}.0123456789ab`,
      ]
      for (const claim of dead) await writeFile(join(base, claim), '')
      const folder = await openDataFolder(base)
      expect(await claims(base)).toHaveLength(1)
      await folder.release()
    },
  )

  it('honours the claim of another container for as long as it is locked', async () => {
    const claim = join(base, 'lock.deadbeef.1.5.f10c01234567')
    await writeFile(claim, '')
    const unlock = lockFile(claim)
    await expect(openDataFolder(base)).rejects.toThrow('process 1 of another container')
    unlock?.()
    await (await openDataFolder(base)).release()
    expect(await claims(base)).toEqual([])
  })

  it('replaces claims without a start time whose ids are in use again', async () => {
    const { boot } = identifyProcess(process.pid)
    await writeFile(join(base, `lock.${boot}.${process.pid}.0.0123456789ab`), '')
    await writeFile(join(base, `lock.${boot}.${process.ppid}.0.f10c01234567`), '')
    await (await openDataFolder(base)).release()
    expect(await claims(base)).toEqual([])
  })

  it('ignores files that only resemble a lock', async () => {
    await writeFile(join(base, 'lock.txt'), '')
    const folder = await openDataFolder(base)
    await folder.release()
    expect(await readdir(base)).toEqual(['lock.txt'])
  })

  it('reports a path that is a file', async () => {
    const path = join(base, 'file')
    await writeFile(path, '')
    await expect(openDataFolder(path)).rejects.toMatchObject({
      code: 'ERR_DATA_DIR_UNUSABLE',
      details: { path },
    })
  })
})

describe('isRunning', () => {
  it('follows another process from its start to its end', async () => {
    const child = spawn(process.execPath, ['-e', 'process.stdin.resume()'], {
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    const identity = identifyProcess(child.pid as number)
    expect(isRunning(identity)).toBe(true)
    child.kill('SIGKILL')
    await once(child, 'exit')
    await vi.waitFor(() => {
      expect(isRunning(identity)).toBe(false)
    })
  })
})
