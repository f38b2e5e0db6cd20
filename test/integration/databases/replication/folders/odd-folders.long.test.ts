/** Serves folders with odd files at a source, and compares its answers with a follower's. */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { callControl } from '../../../../../src/base/control/control-client.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { MeshNode } from '../../../../../src/index.ts'
import { collect } from '../../../../support/collect.ts'
import { CopyMesh, untilLocal } from '../../../../support/copies.ts'
import { prepareFile } from '../../../engines/duckdb/fixtures.ts'
import { takesAnyFileName } from '../../../../support/system.ts'

/** Makes the files of the table `t`, and states how its source answers. */
type Case = readonly [outcome: 'rows' | 'fails', make: (t: string) => void]

const CSV = 'n\n1\n'
const LONG = 'x'.repeat(250)
const MAY_READ_ALL = process.getuid?.() === 0
const LOCKED = MAY_READ_ALL ? 'rows' : 'fails'

let mesh: CopyMesh
let source: MeshNode
let follower: MeshNode
let parquet: Buffer
let beats = 0

const at = (name: string): string => mesh.at('odd', name)
const invalid = (before: string, after: string): Buffer =>
  Buffer.concat([Buffer.from(at(before)), Buffer.of(0xff), Buffer.from(after)])

function write(name: string, content: string | Buffer = CSV): string {
  mkdirSync(dirname(at(name)), { recursive: true })
  writeFileSync(at(name), content)
  return at(name)
}

/** A case in which the folder of the table has one plain file already. */
function beside(outcome: Case[0], make: Case[1]): Case {
  return [
    outcome,
    (t) => {
      write(`${t}/plain.csv`)
      make(t)
    },
  ]
}

const CASES: Readonly<Record<string, Case>> = {
  back_slash: ['rows', () => write('back\\slash.csv')],
  back_folder: ['rows', () => write('back\\folder/k=a\\b/1.csv')],
  backslash_inside: beside('rows', (t) => write(`${t}/a\\b.csv`)),
  backslash_parquet: ['rows', (t) => write(`${t}/a\\b.parquet`, parquet)],
  backslash_note: beside('fails', (t) => write(`${t}/a\\b.txt`)),
  new_line: ['rows', () => write('new\nline.csv')],
  pattern: ['rows', (t) => write(`${t}/[a]*?'.parquet`, parquet)],
  long_name: beside('rows', (t) => write(`${t}/${LONG}.csv`)),
  ...(takesAnyFileName() && {
    invalid_name: beside('fails', (t) => writeFileSync(invalid(`${t}/a`, '.csv'), CSV)),
    invalid_folder: beside('fails', (t) => mkdirSync(invalid(`${t}/a`, ''))),
    twins: ['fails', () => ['twins.csv', 'Twins.csv'].map((name) => write(name))],
    twins_inside: beside('rows', (t) => write(`${t}/PLAIN.csv`)),
  }),
  locked: [LOCKED, (t) => chmodSync(write(`${t}.csv`), 0)],
  locked_parquet: [LOCKED, (t) => chmodSync(write(`${t}.parquet`, parquet), 0)],
  locked_inside: beside(LOCKED, (t) => chmodSync(write(`${t}/a.csv`), 0)),
  locked_folder: beside(LOCKED, (t) => chmodSync(dirname(write(`${t}/a/b.csv`)), 0)),
  locked_work: beside('rows', (t) => chmodSync(dirname(write(`${t}/.a/b.csv`)), 0)),
  listed_only: [LOCKED, (t) => chmodSync(dirname(write(`${t}/a.csv`)), 0o400)],
  schema: [LOCKED, (t) => chmodSync(dirname(write(`${t}/a.csv`)), 0)],
  dangling: ['fails', (t) => symlinkSync('nowhere', at(`${t}.csv`))],
  dangling_book: ['fails', (t) => symlinkSync('nowhere', at(`${t}.xlsx`))],
  dangling_inside: beside('fails', (t) => symlinkSync('nowhere', at(`${t}/a.csv`))),
  dangling_note: beside('fails', (t) => symlinkSync('nowhere', at(`${t}/a`))),
  looping: ['fails', (t) => symlinkSync(`${t}.csv`, at(`${t}.csv`))],
  looping_inside: beside('fails', (t) => symlinkSync('a.csv', at(`${t}/a.csv`))),
  looping_folder: beside('rows', (t) => symlinkSync('.', at(`${t}/a`))),
  link_to_root: beside('fails', (t) => symlinkSync('..', at(`${t}/a`))),
  link_within: ['rows', (t) => symlinkSync(write('.store/a.bin'), at(`${t}.csv`))],
  link_out: beside('fails', (t) => symlinkSync(write('../out/a.csv'), at(`${t}/a.csv`))),
  folder_out: beside('fails', (t) => symlinkSync(dirname(write('../out/a.csv')), at(`${t}/a`))),
  pipe: beside('fails', (t) => execFileSync('mkfifo', [at(`${t}/a.csv`)])),
  empty: ['rows', (t) => write(`${t}.csv`, '')],
  empty_parquet: ['fails', (t) => write(`${t}.parquet`, '')],
  empty_folder: ['fails', (t) => mkdirSync(at(t))],
  empty_work: beside('fails', (t) => mkdirSync(at(`${t}/_temporary`))),
  empty_log: beside('fails', (t) => mkdirSync(at(`${t}/_delta_log`))),
  locked_log: beside('fails', (t) => mkdirSync(at(`${t}/_delta_log`), 0)),
  half_parquet: ['fails', (t) => write(`${t}.parquet`, parquet.subarray(0, 100))],
  hidden: beside('rows', (t) => write(`${t}/.a.csv`)),
  too_deep: beside('fails', (t) => write(`${t}/${'d/'.repeat(22)}a.csv`)),
  accepted: beside('rows', (t) => write(`${t}/a\\b.txt`)),
  typed: ['rows', (t) => write(`${t}.csv`)],
}

/** The rows and warnings of a query, or its error. The two folders have different paths. */
async function answer(node: MeshNode, sql: string, database = 'odd'): Promise<object> {
  const local = (text: string): string =>
    text.replaceAll(/b\/copies\/\w+\/slots\/\d+\/|lake\//g, '')
  try {
    const result = await node.query(`/*+ rdb: local-only, consistency=eventual */ ${sql}`, {
      database,
    })
    return { rows: await collect(result.rows()), warnings: result.warnings }
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    return { fails: error.code, message: local(error.message.replace(/\nDid you mean.*/, '')) }
  }
}

/** Waits until the follower has all earlier changes, which also proves that it goes on. */
async function caughtUp(): Promise<void> {
  write('beat.csv', `n\n${++beats}\n`)
  await untilLocal(follower, 'odd', 'FROM beat', String(beats))
}

async function control(request: {
  readonly method: string
  readonly path?: string
}): Promise<unknown> {
  const events = callControl({ dataDir: mesh.at('b') }, { ...request, database: 'odd' })
  return (await collect(events)).at(-1)
}

const unlock = (): unknown => execFileSync('chmod', ['-R', 'u+rwX', mesh.at('odd')])

describe('the follower of a strict folder with odd files', () => {
  beforeAll(async () => {
    mesh = await CopyMesh.create()
    await prepareFile(':memory:', [`COPY (FROM range(100) r(n)) TO '${mesh.at('a.parquet')}'`])
    parquet = readFileSync(mesh.at('a.parquet'))
    for (const [table, [, make]] of Object.entries(CASES)) make(table)
    write('../lake/_delta_log/0.json')
    write('../lake/k=1/a.csv')
    const tables = { typed: { types: { n: 'VARCHAR' } }, accepted: { accept: ['passed-over'] } }
    source = await mesh.start('a', {
      databases: {
        odd: { path: mesh.at('odd'), strict: true, tables },
        partition: { path: mesh.at('lake', 'k=1') },
      },
    })
    const follow = { follow: true } as const
    follower = await mesh.start('b', { databases: { odd: follow, partition: follow } })
    await caughtUp()
  })
  afterAll(async () => {
    unlock()
    await mesh.remove()
  })

  it.concurrent.each(Object.entries(CASES))('answers as its source: %s', async (t, [outcome]) => {
    const sql = `FROM "${t}" ORDER BY ALL`
    const [expected, found] = await Promise.all([answer(source, sql), answer(follower, sql)])
    expect(found).toEqual(expected)
    expect(expected).toHaveProperty(outcome)
  })

  it('lists the same tables', async () => {
    expect(await answer(follower, 'SHOW TABLES')).toEqual(await answer(source, 'SHOW TABLES'))
  })

  it('refuses the partition of a Delta table, whose log it does not get', async () => {
    const expected = await answer(source, 'FROM k_1', 'partition')
    expect(expected).toHaveProperty('fails', 'ERR_TABLE_FILE')
    await expect.poll(() => answer(follower, 'FROM k_1', 'partition')).toEqual(expected)
  })

  it('fails only the table of a path that cannot be sent', async () => {
    write(`far/${`${LONG}/`.repeat(5)}a.csv`)
    write('up/a\\..\\b.csv')
    for (const table of ['far', 'up']) write(`${table}/plain.csv`)
    await caughtUp()
    for (const table of ['far', 'up'])
      expect(await answer(follower, `FROM ${table}`)).toEqual({
        fails: 'ERR_TABLE_FILE',
        message: expect.stringContaining('cannot be sent to followers') as string,
      })
  })

  it('keeps a Parquet file that is being rewritten, which is no damage', async () => {
    write("pattern/[a]*?'.parquet", parquet.subarray(0, 100))
    await caughtUp()
    await untilLocal(follower, 'odd', 'SELECT count(*) FROM pattern', '100')
    expect(await control({ method: 'database-verify' })).toMatchObject({
      view: { copies: [{ verdict: 'reference' }, { verdict: 'equal' }] },
    })
  })

  it("does not hide a broken file at the source behind the follower's last version", async () => {
    await expect(source.query('FROM pattern', { database: 'odd' })).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
    })
  })

  it('names the stand-ins of an export', async () => {
    expect(await control({ method: 'database-export', path: mesh.at('export') })).toHaveProperty(
      'view.standIns',
      expect.arrayContaining([mesh.at('export', 'dangling.csv')]),
    )
  })

  it('answers again when the files are mended', async () => {
    unlock()
    write('nowhere')
    rmSync(at('pipe/a.csv'))
    await caughtUp()
    for (const table of ['locked', 'locked_folder', 'listed_only', 'dangling', 'pipe']) {
      const expected = await answer(source, `FROM ${table}`)
      expect(expected).toHaveProperty('rows')
      expect(await answer(follower, `FROM ${table}`)).toEqual(expected)
    }
  })
})
