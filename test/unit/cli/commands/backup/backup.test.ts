import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import { type DataFolder, openDataFolder } from '../../../../../src/base/files/data-folder.ts'
import { loadOrCreateIdentity } from '../../../../../src/mesh/identity.ts'
import { FakeProcess } from '../../fake-context.ts'

let cwd: string
let held: DataFolder

beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), 'reedbase-backup-'))
  held = await openDataFolder(join(cwd, '.reedbase'))
  await loadOrCreateIdentity(held)
})

afterEach(async () => {
  await held.release()
  await rm(cwd, { recursive: true })
})

describe.each(['ERR_NO_NODE', 'ERR_PEER_UNREACHABLE'] as const)('rdb backup after %s', (code) => {
  async function backUp(...flags: string[]) {
    const control = () => Promise.reject(new MeshError(code, 'the node does not answer'))
    const outcome = await new FakeProcess({ cwd, control }).run('backup', 'b.tar', ...flags)
    return { ...outcome, isWritten: existsSync(join(cwd, 'b.tar')) }
  }

  it('fails while the node holds its data folder', async () => {
    const outcome = await backUp()
    expect(outcome).toMatchObject({ code: 2, stdout: '', isWritten: false })
    expect(outcome.stderr).toContain('.reedbase does not say which databases it serves')
  })

  it('needs no answer with --no-databases', async () => {
    expect(await backUp('--no-databases')).toMatchObject({ code: 0, isWritten: true })
  })

  it('needs no answer once the node has stopped', async () => {
    await held.release()
    expect(await backUp()).toMatchObject({ code: 0, isWritten: true })
  })
})
