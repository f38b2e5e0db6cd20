/** Rows that `rdb db:query` prints come back equal through `rdb db:import --append`. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { MeshError } from '../../../src/base/errors.ts'
import { sqlIdentifier } from '../../../src/sql/quoting.ts'
import { type LoadingNode, startLoadingNode } from '../../support/processes/loading-node.ts'

let node: LoadingNode
beforeAll(async () => {
  node = await startLoadingNode(['CREATE TABLE all_types AS FROM test_all_types()'])
})
afterAll(() => node.stop())

const TEXTS = String.raw`'', NULL, 'NULL', 'NA', '\N', ' a ', ' ', e'a\nb', e'\r\n', e'\n\n', '007',
  '=1+1', '="1"', '"', 'a,b', 'a;b', e'a\tb', '# c', '\', '\x00ff', '[1]', '''', chr(65279), '🦆'`
const BYTES = String.raw`'\x00\xFF\x10'::BLOB`
const values = (list: string, type = ''): string => `SELECT unnest([${list}])${type} AS v`

/** Returns the kinds of the notices. A doubt is accepted for a second try, and gets a `!`. */
async function importKinds(path: string, accept: string[] = []): Promise<string[]> {
  try {
    const { notices } = await node.import(path, 'back', { accept })
    const others = notices.map(({ kind }) => kind).filter((kind) => !accept.includes(kind))
    return [...accept.map((kind) => `${kind}!`), ...others]
  } catch (error) {
    const kind = (error as MeshError).details['kind']
    if (typeof kind !== 'string' || accept.includes(kind)) throw error
    return await importKinds(path, [...accept, kind])
  }
}

describe.each(['csv', 'jsonl'])('rows printed as %s', (ending) => {
  async function copyBack(
    select: string,
  ): Promise<{ sent: unknown; back: unknown; kinds: string[] }> {
    const path = join(node.folder, `rows.${ending}`)
    await node.run(`CREATE OR REPLACE TABLE back AS FROM (${select}) LIMIT 0`)
    await node.print(select, path)
    const kinds = await importKinds(path)
    const texts = (from: string) => node.run(`SELECT COLUMNS(*)::VARCHAR FROM ${from}`)
    return { sent: await texts(`(${select})`), back: await texts('back'), kinds }
  }

  it('come back equal for every type of DuckDB, together and alone', async () => {
    const names = (await node.run('DESCRIBE all_types')).map(([name]) => sqlIdentifier(name ?? ''))
    expect(names.length).toBeGreaterThan(50)
    for (const name of ['*', ...names]) {
      const { sent, back } = await copyBack(
        `SELECT ${name} FROM all_types${name === '*' ? '' : ' ORDER BY int NULLS FIRST'}`,
      ).catch((error: unknown) => ({ sent: 'no error', back: String(error) }))
      expect.soft(back, name).toEqual(sent)
    }
  })

  it.each([
    values(TEXTS),
    `SELECT v, [v] AS l, {'a''"b': v, '1': [[v]]} AS s, MAP {coalesce(v, 'k'): v} AS m FROM (${values(TEXTS)})`,
    `SELECT 1 AS id, '' AS v`,
    `SELECT 'a' AS " b ", 'c' AS "2024", 'd' AS "x,""y", 'e' AS __proto__`,
    `FROM (VALUES (NULL, NULL), (1, 'a')) AS t(a, b)`,
    values(`'nan', 'inf', '-inf', '-0.0', '5e-324', '1e21', '0.1', '1.234'`, '::DOUBLE'),
    values(`'nan', '-0.0', '1e-45', '21.3', '16777216'`, '::FLOAT'),
    values(`'-0.12345678901234567890123456789012345678', '0'`, '::DECIMAL(38,38)'),
    `SELECT ${BYTES} AS v, ''::BLOB AS e, [v, NULL] AS l, {'b': [v]} AS s, MAP {v: v} AS m`,
    values(`'{"a": 1.50, "a": 2}', NULL, ' [ ] ', '[NaN]'`, '::JSON'),
    `SELECT ['{"a": 1}'::JSON, NULL] AS l, {'j': l} AS s`,
    values(`'-1 month 2 days -00:00:00.000001', '100 hours', '0 days', '-13 months'`, '::INTERVAL'),
    values(
      `'2024-02-29 10:00:00.5+05:30', 'infinity', '0044-03-15 (BC) 12:00:00+00'`,
      '::TIMESTAMPTZ',
    ),
    values(`'10:00:00+05:30', '00:00:00.25-08'`, '::TIMETZ'),
    `SELECT MAP {[9007199254740993]: 9007199254740993} AS m, MAP {true: DATE '2024-01-02'} AS n`,
    `SELECT [union_value(j := ['{}'::JSON])::UNION(j JSON[], b BLOB)] AS u, 'a' COLLATE nocase AS c`,
    `SELECT range AS id, repeat(e'é\\n"', 20) AS v FROM range(17000)`,
  ])('come back equal without a remark: %s', async (select) => {
    const { sent, back, kinds } = await copyBack(select)
    expect(back).toEqual(sent)
    expect(kinds).toEqual([])
  })

  it('keep their bytes in a new table', async () => {
    const path = join(node.folder, `rows.${ending}`)
    await node.run('DROP TABLE IF EXISTS back')
    await node.print(`SELECT 1 AS id, ${BYTES} AS v`, path)
    expect(await importKinds(path)).toEqual(['converted', 'new-table'])
    expect(await node.run('SELECT hex(v) FROM back')).toEqual([['00FF10']])
  })

  it('keep the null of JSON apart from that of SQL, and its strings from its numbers', async () => {
    const { sent, back } = await copyBack(values(`'null', NULL, '"7"', '7'`, '::JSON'))
    expect(back).toEqual(sent)
  })

  it.each([
    [`SELECT union_value(b := 1)::UNION(a INT, b INT) AS v`, 'lost-types!'],
    [`SELECT DATE '2024-01-02'::VARIANT AS v`, 'lost-types!'],
    [`SELECT 1 AS id, union_value(b := NULL::INT)::UNION(a TEXT, b INT) AS v`, 'converted'],
    [`SELECT MAP {2: 'b', 1: 'a'} AS v`, 'converted'],
  ])('get a remark if the file cannot hold them: %s', async (select, kind) => {
    expect((await copyBack(select)).kinds).toEqual([kind])
  })
})

describe('a file that may be from another program', () => {
  it.each([
    ['t.csv', 'id,v\r\n1,\\x00ff10\r\n', 'BLOB', String.raw`\x00\xFF\x10`, []],
    ['t.csv', 'id,v\n1,\\x00\\xFFab\n2,abc\n', 'BLOB', String.raw`\x00\xFFab|abc`, []],
    ['t.csv', 'id,v\n1,\\x0012\n2,abc\n', 'BLOB', String.raw`\x0012|abc`, ['ambiguous-bytes!']],
    [
      't.jsonl',
      '{"id": 1, "v": ["\\\\x0012"]}\n',
      'BLOB[]',
      String.raw`['\\x0012']`,
      ['ambiguous-bytes!'],
    ],
    ['t.csv', '"id","v"\n"1",""\n', 'TEXT', 'null', []],
    ['t.csv', "id,v\n1,'=1+1\n", 'TEXT', "'=1+1", ['escaped-formulas']],
    ['t.csv', 'id,v\n1,a\0b\n', 'TEXT', 'a\0b', ['zero-byte!']],
    ['t.csv', 'v\n1\n\n', 'INT', '1', ['line-below-table', 'default-values']],
    ['t.csv', 'v\n\n1\n\n', 'INT', 'null|1|null', ['default-values']],
    ['t.csv', 'v\na\n""\n', 'TEXT', 'a|null', ['converted', 'default-values']],
    ['t.csv', 'id,v\n1,1\n,\n,\n', 'INT', '1', ['line-below-table']],
    ['t.csv', 'id,v\n1,1\n,\n', 'INT', '1|null', ['empty-last-line!']],
    ['t.csv', 'v,id\na,1\nb,2\nTotal,3\n', 'TEXT', 'a|b', ['total-row']],
    ['t.jsonl', '{"id":1,"v":"7"}\n', 'JSON', '7', ['converted']],
  ])('%s with %j as %s gives %s', async (name, text, type, stored, kinds) => {
    await writeFile(join(node.folder, name), text)
    await node.run(`CREATE OR REPLACE TABLE back (id INT, v ${type})`)
    expect(await importKinds(join(node.folder, name))).toEqual(kinds)
    expect((await node.run('SELECT v::VARCHAR FROM back')).flat().map(String).join('|')).toBe(
      stored,
    )
  })
})

describe.each(['a new table', 'a table that exists'])('a long cell for %s', (target) => {
  async function importCell(characters: number): Promise<unknown> {
    const path = join(node.folder, 'long.csv')
    await writeFile(path, `id,v\n1,${'y'.repeat(1_500_000)}\n2,${'x'.repeat(characters)}\n3,z\n`)
    await node.run('DROP TABLE IF EXISTS long_cells')
    if (target !== 'a new table') await node.run('CREATE TABLE long_cells (id INT, v TEXT)')
    return (await node.import(path, 'long_cells')).rows
  }

  it('is refused with its row, the limit and a next step', async () => {
    await expect(importCell(40_000_000)).rejects.toMatchObject({
      message: expect.stringMatching(/^row 2 of long\.csv takes 400000\d\d bytes.* 32 MiB/),
      nextStep: expect.stringContaining('Shorten its longest cell'),
    })
  })

  it('is refused with its place even if it is too long to read', async () => {
    await expect(importCell(110_000_000)).rejects.toThrow(/^(?:row 2|line 3) of long.* 32 MiB/)
  })

  it('is loaded if it fits by itself', async () => {
    expect(await importCell(33_000_000)).toBe(3)
  })
})
