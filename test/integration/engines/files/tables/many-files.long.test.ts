import { rm } from 'node:fs/promises'
import { expect, it, vi } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { TableStore } from '../../../../../src/engines/files/cache/table-store.ts'
import { openEngine } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

/** Returns whole numbers below a bound, the same for a seed. */
function numbers(seed: number): (below: number) => number {
  let state = seed
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return (state >>> 8) % below
  }
}

async function stateOf(engine: DuckDbEngine): Promise<unknown> {
  const all = await rows(engine, 'SELECT COLUMNS(*)::VARCHAR FROM t')
  const [{ columns, rows: count, notices, digest, encodings } = {}] = await engine.tables()
  return { all, columns, count, notices, digest, encodings }
}

it.each([
  ['csv', 1],
  ['csv', 2],
  ['jsonl', 3],
])('changes of %s files give the table of a fresh read, seed %i', async (ending, seed) => {
  const next = numbers(seed)
  const folder = await DataFolder.create()
  const names: string[] = []
  const line = (): string => {
    const [id, price] = [next(1000), next(30) === 0 ? '2.5' : next(9)]
    return ending === 'csv'
      ? `${id},"n,${id}",${price}\n`
      : `{"id":${id},"price":${price},"at":{"day":"2024-01-1${next(9)}"}}\n`
  }
  const put = async (name: string): Promise<void> => {
    const header = ending === 'csv' ? `id,${next(3) === 0 ? 'label' : 'name'},price\n` : ''
    const remark = ending === 'csv' && next(20) === 0 ? '# checked\n' : ''
    await folder.put(name, header + line() + line() + remark + line())
  }
  const add = async (): Promise<void> => {
    names.push(`t/day=${next(4)}/${next(1e6)}.${ending}`)
    await put(names.at(-1) ?? '')
  }
  // With 14 files, each is read alone; further ones make batches.
  for (let count = seed === 2 ? 140 : 14; count > 0; count--) await add()
  let engine = await folder.serve()
  await stateOf(engine)
  const update = vi.spyOn(TableStore.prototype, 'update')
  const pick = (): string => names[next(names.length)] ?? ''
  const changes = [
    add,
    () => put(pick()),
    () => rm(folder.at(names.splice(next(names.length), 1)[0] ?? '')),
    async () => {
      await engine.close()
      await add()
      engine = await folder.serve()
    },
    () => folder.append(pick(), line()),
    add,
  ]
  for (const change of changes) {
    await change()
    const fresh = await openEngine(folder.path, { tempDir: folder.root })
    expect(await stateOf(engine)).toEqual(await stateOf(fresh))
    await fresh.close()
  }
  const kept = update.mock.settledResults.filter(({ value }) => value !== null)
  expect(kept.length).toBeGreaterThan(1)
  update.mockRestore()
  await engine.close()
  await folder.remove()
})

it('names the file and line of a cell that does not fit, also in a batch', async () => {
  const folder = await DataFolder.create()
  for (let n = 10; n < 30; n++)
    await folder.put(`t/${n}.csv`, `a,b\n1,2\n3,${n === 12 ? 'x' : n}\n`)
  const engine = await folder.serve({ tables: { t: { types: { b: 'INTEGER' } } } })
  await expect(rows(engine, 'FROM t')).rejects.toThrow('t/12.csv, line 3')
  await engine.close()
  await folder.remove()
})

it('reads more JSON files than DuckDB can detect types in, and names a faulty one', async () => {
  const folder = await DataFolder.create()
  const forms = ['{"a":1}\n{"a":2}', '[{"a":1},{"a":2}]', '[\n{"a":1},\n{"a":2}\n]\n', '[]']
  for (let n = 0; n < 40; n++) await folder.put(`t/k=${n}/0.json`, forms[n % 4] ?? '')
  await folder.put('t/k=99/0.json', '{\n"b": "x"\n}')
  const engine = await folder.serve()
  expect(await rows(engine, 'SELECT count(a), count(b), max(k) FROM t')).toEqual([[60n, 1n, 99n]])
  await folder.put('t/k=8/0.json', '{"a":1}\n{"a":}\n')
  await expect(rows(engine, 'FROM t')).rejects.toThrow('t/k=8/0.json, line 2')
  await engine.close()
  await folder.remove()
})

it('judges each text file of a folder by the others', async () => {
  const folder = await DataFolder.create()
  const files = {
    'bare/a.csv': 'name,city\nAnn,Oslo\n',
    'bare/b.csv': 'Bo,Rome\nCy,Bern\n',
    'empty/a.csv': '',
    'empty/line\nbreak.csv': 'v\n1\n',
    'signs/a.csv': 'k;v\na;1,5\n',
    'signs/b.csv': 'k,v\nb,"1,250"\n',
  }
  for (const [name, text] of Object.entries(files)) await folder.put(name, text)
  const engine = await folder.serve()
  try {
    await rows(engine, 'SHOW TABLES')
    expect(await rows(engine, 'SELECT COLUMNS(*)::VARCHAR FROM empty')).toEqual([['1']])
    const kinds = (await engine.tables()).map(({ notices }) => notices.map(({ kind }) => kind))
    expect(kinds).toEqual([['assumed-header', 'columns-differ'], [], ['ambiguous-numbers']])
  } finally {
    await engine.close()
    await folder.remove()
  }
})
