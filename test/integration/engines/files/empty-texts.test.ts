import { appendFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TextReader } from './text-reader.ts'

describe('empty texts beside nulls', () => {
  let reader: TextReader
  beforeAll(async () => {
    reader = await TextReader.open('NULL')
  })
  afterAll(() => reader.close())

  it.each([
    ['id,name\n1,""\n2,\n3,x\n', '1| 2|NULL 3|x'],
    ['id,name\n1,""\n2,\n,x\n', '1| 2|NULL NULL|x'],
    ['id,name\n"",y\n,x\n3,x\n', 'NULL|y NULL|x 3|x'],
    ['"id","name"\n"1",""\n\n"2","x"\n', '1|NULL 2|x'],
    ['id,name\n1,a\n2,b\n3,""', '1|a 2|b 3|NULL'],
    ['name\nx\n\n""\ny\n', 'x NULL  y'],
    ['"name"\n""\n"x"\n\n', 'NULL x NULL'],
    ['id\tname\n1\t""\n2\t\n3\tx\n', '1| 2|NULL 3|x'],
    ['id\tname\n1\t\n2\t\\N\n3\tx\n', '1| 2|NULL 3|x'],
  ])('reads %j as %s', async (text, expected) => {
    const { rows, table } = await reader.read([await reader.put('a.csv', text)])
    expect([rows.join(' '), table.notices]).toEqual([expected, []])
  })

  it('judges each file of a table alone', async () => {
    const texts = ['id,name\n1,""\n2,\n', '"id","name"\n"3",""\n']
    const files = await Promise.all(texts.map((text, at) => reader.put(`${at}.csv`, text)))
    expect((await reader.read(files)).rows).toEqual(['1|', '2|NULL', '3|NULL'])
  })

  describe.each([1, 2000])('after %i rows', (count) => {
    it.each([
      ['2,""\n3,\n', '4,""\n', '2| 3|NULL 4|', true],
      ['2,""\n', '3,""\n', '2|NULL 3|NULL', true],
      ['2,\n', '3,\n', '2|NULL 3|NULL', true],
      ['2,""\n', '3,\n', '2| 3|NULL', false],
      ['2,\n', '3,""\n', '2|NULL 3|', false],
    ])('reads %j and then %j as %s', async (old, added, expected, isAppended) => {
      const start = `id,name\n${`1,${'x'.repeat(300)}\n`.repeat(count)}`
      const file = await reader.put('a.csv', start + old)
      const { table } = await reader.read([file])
      await appendFile(file.path, added)
      const grown = await reader.append(file, table)
      const { rows } = grown ?? (await reader.read([file]))
      expect([rows.slice(count).join(' '), grown !== null]).toEqual([expected, isAppended])
    })
  })
})
