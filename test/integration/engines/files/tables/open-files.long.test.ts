/** Queries files while this process has them open for writing. */
import { type FileHandle, open, rename, truncate } from 'node:fs/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { DataFolder, rows } from './data-folder.ts'

describe.runIf(process.platform === 'linux')('data files that are open for writing', () => {
  let folder: DataFolder
  let engine: DuckDbEngine
  let file: FileHandle | undefined
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('t.csv', 'n\n1\n2\n')
    engine = await folder.serve()
    await sum('t')
  })
  afterEach(async () => {
    await file?.close()
    await engine.close()
    await folder.remove()
  })

  async function sum(table: string): Promise<string> {
    return String((await rows(engine, `SELECT sum(n) FROM ${table}`))[0]?.[0])
  }

  /** An export writes whole buffers. JSON lines that come one by one are a log. */
  const asBuffer = (lines: string): string => lines.padStart(4_096)

  it.each([
    ['t.csv', 'n\n1\n2\n', ['n\n10\n', '20\n30\n']],
    ['j.jsonl', '{"n":1}\n{"n":2}\n', ['{"n":10}\n', '{"n":20}\n{"n":30}\n'].map(asBuffer)],
    ['j.json', '[{"n":1},{"n":2}]', ['[{"n":10},', '{"n":20},{"n":30}]']],
  ])('keeps the old rows of %s until it is closed', async (name, old, parts) => {
    const table = name.charAt(0)
    await folder.put(name, old)
    expect(await sum(table)).toBe('3')
    file = await open(folder.at(name), 'w')
    for (const part of ['', ...parts]) {
      await file.write(part)
      expect(await sum(table)).toBe('3')
    }
    expect(await engine.dataVersion()).toBeNull()
    await file.close()
    expect(await sum(table)).toBe('60')
  })

  it('refuses a new file in a folder, and an export that repeats the old rows', async () => {
    await folder.put('parts/1.csv', 'n\n1\n')
    expect(await sum('parts')).toBe('1')
    for (const [name, table, expected] of [
      ['parts/2.csv', 'parts', '8'],
      ['t.csv', 't', '7'],
    ] as const) {
      file = await open(folder.at(name), 'w')
      await file.write('n\n1\n2\n4\n')
      await expect(sum(table)).rejects.toMatchObject({ details: { kind: 'being-written' } })
      await file.close()
      expect(await sum(table)).toBe(expected)
    }
  })

  it('shows a log, its rotation and a rename at once', async () => {
    file = await open(folder.at('t.csv'), 'a')
    await file.write('4\n')
    expect(await sum('t')).toBe('7')
    await truncate(folder.at('t.csv'))
    await file.write('n\n5\n')
    expect(await sum('t')).toBe('5')
    await folder.put('.t.csv', 'n\n6\n')
    await rename(folder.at('.t.csv'), folder.at('t.csv'))
    expect(await sum('t')).toBe('6')
  })

  it('reads a file as it is if the doubt is accepted', async () => {
    await engine.close()
    engine = await folder.serve({ tables: { t: { accept: ['being-written'] } } })
    file = await open(folder.at('t.csv'), 'w')
    await file.write('n\n9\n')
    expect(await sum('t')).toBe('9')
  })

  it('finds one changed value in a large file that was saved again with more rows', async () => {
    const line = (n: number): string => `${n},${'x'.repeat(1_000)}\n`
    const lines = (middle: number, count: number): string =>
      `n,note\n${line(1).repeat(9_000)}${line(middle)}${line(1).repeat(count - 9_001)}`
    await folder.put('big.csv', lines(1, 20_000))
    expect(await sum('big')).toBe('20000')
    await folder.put('big.csv', lines(5, 20_001))
    expect(await sum('big')).toBe('20005')
  })
})
