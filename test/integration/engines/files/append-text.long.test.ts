import { appendFile, truncate, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type FoundTable, TextReader } from './text-reader.ts'
import { TEXT_SAMPLES } from './text-samples.ts'

describe('appendTextFile', () => {
  let reader: TextReader
  beforeAll(async () => {
    reader = await TextReader.open()
  })
  afterAll(() => reader.close())

  /** Reads the first part of a text, then the rest. */
  async function readInTwo(first: string, rest: string): Promise<FoundTable | null> {
    const file = await reader.put('a.csv', first)
    const { table } = await reader.read([file])
    await appendFile(file.path, rest)
    return reader.append(file, table)
  }

  it('adds the new lines', async () => {
    expect(await readInTwo('id,name\n1,a\n', '2,"b\nc"\n3,\n')).toMatchObject({
      rows: ['1|a', '2|b\nc', '3|'],
      table: { rows: 3 },
    })
  })

  it('goes on after each addition', async () => {
    const file = await reader.put('a.csv', 'id\n1\n')
    let { table } = await reader.read([file])
    for (const id of [2, 3, 4]) {
      await appendFile(file.path, `${id}\n`)
      table = (await reader.append(file, table))?.table ?? table
    }
    expect(table.rows).toBe(4)
  })

  it.each([
    ['id\n1\n', '1.5\n', 'a decimal among whole numbers'],
    ['id\n1\n', 'x\n', 'text among numbers'],
    ['id\n', '1\n', 'the first row'],
    ['a,n\nx,4\ny,5\n', 'Net Total,9\n', 'a line that may be a total'],
    ['day\n01/02/2024\n', '31/02/2024\n', 'a date that is none'],
    ['day\n01/02/2024\n', '31/01/2024\n', 'a date that settles the format'],
    ['id,name\n1,a\n', '2,b,c\n', 'a line that is too long'],
    ['id,name\n1,a\n', '2,\ufffd\0\n', 'a zero byte'],
    ['id,name\n1,a', '2\n3,b\n', 'the rest of a line'],
    ['a,b\nx,y\n', '1,2\n1,2\n1,2,3\n1,2,3\n1,2,3\n1,2,3\n', 'another number of columns'],
  ])('leaves %j with %j to a new read: %s', async (first, rest) => {
    expect(await readInTwo(first, rest)).toBeNull()
  })

  it('sees that the old part has changed', async () => {
    const file = await reader.put('a.csv', 'id\n1\n2\n')
    const { table } = await reader.read([file])
    await writeFile(file.path, 'id\n1\n3\n4\n')
    expect(await reader.append(file, table)).toBeNull()
    await truncate(file.path, 3)
    expect(await reader.append(file, table)).toBeNull()
  })

  const texts = TEXT_SAMPLES.filter(({ text }) => typeof text === 'string')
  it.each(texts)('makes the same table of $of, wherever it is cut', async ({ text, settings }) => {
    const whole = await reader.read([await reader.put('a.csv', text)], settings)
    const ends = [...String(text).matchAll(/\n/g)].map(({ index }) => index + 1)
    // Long samples repeat one line.
    for (const end of ends.slice(0, 8)) {
      const file = await reader.put('a.csv', String(text).slice(0, end))
      const { table } = await reader.read([file], settings)
      await appendFile(file.path, String(text).slice(end))
      const grown = await reader.append(file, table, settings)
      if (grown === null) continue
      expect(grown).toMatchObject({ columns: whole.columns, rows: whole.rows })
      expect(grown.table.notices).toEqual(whole.table.notices)
    }
  })
})
