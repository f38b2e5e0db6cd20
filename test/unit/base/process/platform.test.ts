import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { socketPathBeside, socketPathFor } from '../../../../src/base/local/runtime-file.ts'
import { isPipePath, openToOthers, untestedSystem } from '../../../../src/base/process/platform.ts'

it('names the systems that were not tested', () => {
  expect((['linux', 'darwin', 'win32', 'freebsd'] as const).map(untestedSystem)).toEqual([
    null,
    'ReedBase Mesh was not tested on macOS, only on Linux',
    'ReedBase Mesh was not tested on Windows, only on Linux',
    'ReedBase Mesh was not tested on freebsd, only on Linux',
  ])
})

it('takes no file for open on Windows, where Node reports the same mode for all', () => {
  expect([openToOthers(0o100666, 'win32'), openToOthers(0o100640, 'linux')]).toEqual([0, 0o040])
})

it('uses a named pipe for each data folder on Windows, and others for its engines', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-pipe-'))
  try {
    const node = await socketPathFor(folder, 'win32')
    const engine = socketPathBeside(node, 'e1')
    expect(node).toMatch(/^\\\\\.\\pipe\\reedbase-mesh-[0-9a-f]{32}\.sock$/)
    expect([isPipePath(engine), engine === node]).toEqual([true, false])
    expect(isPipePath(await socketPathFor(folder, 'linux'))).toBe(false)
  } finally {
    await rm(folder, { recursive: true })
  }
})
