import { appendFileSync, chmodSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { cp, mkdir, open, readdir, readlink, rm, writeFile } from 'node:fs/promises'
import { execFileSync } from 'node:child_process'
import { basename } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { controlClient } from '../../../../src/base/control/control-client.ts'
import type { VerificationView } from '../../../../src/databases/views.ts'
import type { MeshNode } from '../../../../src/index.ts'
import type { ControlMethods } from '../../../../src/node/control/methods.ts'
import { ask, askLocal, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { runRdb } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const SUM = 'SELECT sum(n) FROM t'
const PATIENT = { timeout: 45_000, interval: 50 }

describe('the watch over copies', () => {
  let mesh: CopyMesh
  let source: MeshNode
  let follower: MeshNode
  const served = (database: string, ...names: string[]): string =>
    mesh.at('b', 'copies', database, 'served', ...names)

  async function verify(database: string): Promise<string> {
    const client = controlClient<ControlMethods>({ dataDir: mesh.at('b') })
    let view: VerificationView | undefined
    for await (const progress of client.stream('database-verify', { database }))
      if (progress.kind === 'done') view = progress.view
    return String(view?.copies.map(({ node, verdict }) => `${node} ${verdict}`))
  }
  const untilVerified = (database: string, expected: string): Promise<void> =>
    vi.waitFor(async () => expect(await verify(database)).toBe(expected), PATIENT)

  /** Changes bytes as a failing disk does: size and time stay. */
  async function rot(path: string, offset: number): Promise<void> {
    const times = mesh.at('times')
    execFileSync('touch', ['-r', path, times])
    chmodSync(path, 0o600)
    execFileSync('dd', [`of=${path}`, 'bs=1', `seek=${offset}`, 'conv=notrunc', 'status=none'], {
      input: 'rot',
    })
    execFileSync('touch', ['-r', times, path])
    await rm(times)
  }

  beforeAll(async () => {
    mesh = await CopyMesh.create()
    await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS FROM range(1000) AS r(n)'])
    await mkdir(mesh.at('shop', 't'), { recursive: true })
    // More files than a query checks by itself.
    for (let file = 1; file <= 20; file++)
      await writeFile(mesh.at('shop', 't', `${file}.csv`), 'n\n1\n')
    await cp(mesh.at('shop'), mesh.at('plain'), { recursive: true })
    source = await mesh.start('a', {
      databases: {
        sales: { path: mesh.at('sales.duckdb'), role: 'primary' },
        shop: { path: mesh.at('shop') },
        plain: { path: mesh.at('shop') },
      },
    })
    follower = await mesh.start('b', {
      databases: {
        sales: { follow: true },
        shop: { follow: true },
        plain: { path: mesh.at('plain') },
      },
    })
    await untilLocal(follower, 'shop', SUM, '20')
    await untilLocal(follower, 'sales', SUM, '499500')
  })
  afterAll(() => mesh.remove())

  it('shows the copies of all nodes at each of them', async () => {
    const sql = `SELECT concat_ws(' ', node, part, activity, epoch, sent_bytes + received_bytes > 0,
      round(disk_bytes / min(disk_bytes) OVER ())::INTEGER) FROM copies WHERE database = 'sales' ORDER BY 1`
    for (const node of [source, follower])
      await vi.waitFor(async () => {
        const expected = 'a source serving 1 true 1,b follower following 1 true 2'
        expect(await ask(node, 'reedbase', sql)).toBe(expected)
      }, PATIENT)
  })

  it.each<[string, () => void]>([
    ['changed', () => writeFileSync(served('shop', 'shop', 't', '1.csv'), 'n\n500\n')],
    ['deleted', () => rmSync(served('shop', 'shop', 't', '2.csv'))],
    ['added', () => writeFileSync(served('shop', 'shop', 't', 'new.csv'), 'n\n500\n')],
    ['all gone', () => rmSync(mesh.at('b', 'copies', 'shop'), { recursive: true })],
  ])('never answers from files that were %s by hand, and mends them', async (_, damage) => {
    chmodSync(served('shop', 'shop', 't', '1.csv'), 0o600)
    damage()
    expect(await ask(follower, 'shop', SUM)).toBe('20')
    await untilLocal(follower, 'shop', SUM, '20')
    expect(statSync(served('shop', 'shop', 't', '2.csv')).mode & 0o777).toBe(0o400)
  })

  it('does not serve a spare file that was changed by hand', async () => {
    const folder = mesh.at('b', 'copies', 'sales')
    const current = basename(await readlink(`${folder}/served`))
    const [spare = ''] = (await readdir(`${folder}/slots`)).filter((name) => name !== current)
    const path = `${folder}/slots/${spare}/sales.duckdb`
    chmodSync(path, 0o600)
    const file = await open(path, 'r+')
    await file.write(Buffer.alloc(statSync(path).size))
    await file.close()
    await ask(source, 'sales', 'CREATE TABLE u AS SELECT 7 AS n')
    await untilLocal(follower, 'sales', 'FROM u', '7')
    expect(await askLocal(follower, 'sales', SUM)).toBe('499500')
  })

  it('finds no difference while writes go on', async () => {
    const writing = { goesOn: true }
    const writes = (async () => {
      for (let step = 0; writing.goesOn; step++)
        await ask(source, 'sales', `INSERT INTO u FROM range(${step % 10 === 0 ? 130_000 : 1})`)
    })()
    const found = await verify('sales').finally(() => (writing.goesOn = false))
    await writes
    // A busy machine may keep the follower behind.
    expect(found).toMatch(/^a reference,b (equal|not-compared)$/)
    await untilVerified('sales', 'a reference,b equal')
  })

  it('finds damage that leaves no trace, after which the follower mends itself', async () => {
    await rot(served('sales', 'sales.duckdb'), 20_000)
    expect(await verify('sales')).toBe('a reference,b damaged')
    await untilVerified('sales', 'a reference,b equal')
  })

  it('compares copies that follow nobody by their tables', async () => {
    await untilVerified('plain', 'a reference,b equal')
    appendFileSync(mesh.at('plain', 't', '3.csv'), '5\n')
    await untilVerified('plain', 'a reference,b differs')
    const { code, stdout } = await runRdb(['db:verify', 'plain', '--data-dir', mesh.at('a')])
    expect([code, stdout]).toEqual([1, expect.stringContaining('b: it differs from a in t.')])
  })

  it('names a source that is gone, and mends without it what needs no data', async () => {
    await mesh.stop('a')
    await untilVerified('shop', 'a unreachable,b not-compared')
    writeFileSync(served('shop', 'shop', 't', 'new.csv'), 'n\n500\n')
    utimesSync(served('shop', 'shop', 't', '4.csv'), 1, 1)
    await untilLocal(follower, 'shop', SUM, '20')
  })
})
