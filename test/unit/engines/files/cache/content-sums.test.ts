import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  hasContent,
  sumContent,
  wholeBlocks,
} from '../../../../../src/engines/files/cache/content-sums.ts'

describe('the sums of a file', () => {
  let folder: string
  let path: string
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-sums-'))
    path = join(folder, 'file')
  })
  afterEach(() => rm(folder, { recursive: true }))

  it('go on where the last whole block ended, and find a changed byte anywhere', async () => {
    const bytes = Buffer.alloc(5_000_000, 'text ')
    await writeFile(path, bytes)
    const before = await sumContent(path, 4_500_000)
    const known = wholeBlocks(before, 4_500_000)
    expect([before.length, known.length]).toEqual([5, 4])
    expect(await sumContent(path, 5_000_000, known)).toEqual(await sumContent(path, 5_000_000))
    expect(await hasContent(path, 4_500_000, before)).toBe(true)
    for (const at of [0, 2_500_000, 4_499_999]) {
      const changed = Buffer.from(bytes)
      changed[at] = 0
      await writeFile(path, changed)
      expect(await hasContent(path, 4_500_000, before), String(at)).toBe(false)
    }
    await writeFile(path, bytes)
    await truncate(path, 4_000_000)
    expect(await hasContent(path, 4_500_000, before)).toBe(false)
  })

  it('of a long file are compared as a whole', async () => {
    const bytes = Buffer.alloc(2 ** 21 * 40, 'x')
    await writeFile(path, bytes)
    const sums = await sumContent(path, bytes.length)
    expect(await hasContent(path, bytes.length, sums)).toBe(true)
    bytes[2 ** 21 * 20] = 0
    await writeFile(path, bytes)
    expect(await hasContent(path, bytes.length, sums)).toBe(false)
  })
})
