import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { callControl, callControlOnce } from '../../../../src/base/control/control-client.ts'
import type { PromotionView } from '../../../../src/databases/views.ts'
import type { MeshNode } from '../../../../src/index.ts'
import type { NodeStatusView } from '../../../../src/node/status-view.ts'
import { collect } from '../../../support/collect.ts'
import { ask, askLocal, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const SUMMARY = "SELECT count(*) || ' ' || count(DISTINCT n) FROM t"
const PATIENT = { timeout: 45_000, interval: 20 }

describe('a handover', () => {
  let mesh: CopyMesh
  const nodes = {} as Record<'a' | 'b' | 'c', MeshNode>
  let written = 0
  let numbers = 0

  const start = async (name: keyof typeof nodes): Promise<void> => {
    const own = {
      sales: { path: mesh.at('sales.duckdb'), role: 'primary' },
      shop: mesh.at('shop'),
    } as const
    const sales = { follow: true } as const
    const followed = { sales, ...(name === 'b' && { shop: sales }) }
    nodes[name] = await mesh.start(name, {
      databases: name === 'a' ? own : followed,
      postgres: { listen: '127.0.0.1:0' },
    })
  }
  const call = async <T>(name: string, method: string, fields = {}): Promise<T> =>
    (await callControlOnce({ dataDir: mesh.at(name) }, { method, ...fields })) as T
  const statusOf = async (name: string) =>
    (await call<NodeStatusView>(name, 'status')).databases.find((copy) => copy.name === 'sales')
  const promote = async (name: string, fields = {}): Promise<void> => {
    for (let isRepeat = false; ; isRepeat = true) {
      const asked = { database: 'sales', isRepeat, ...fields }
      if ((await call<PromotionView>(name, 'database-promote', asked)).isPending !== true) return
    }
  }
  /** On a slow machine a handover may be called off, which must fail no write either. */
  const moveTo = (to: string, at = to): Promise<void> =>
    vi.waitFor(() => promote(at, { to }), PATIENT)
  const write = async (node: MeshNode): Promise<void> => {
    const n = ++numbers
    await ask(node, 'sales', `INSERT INTO t VALUES (${n})`)
    written++
    expect(await ask(node, 'sales', `SELECT count(*) FROM t WHERE n = ${n}`)).toBe('1')
  }
  const untilEqual = async (): Promise<void> => {
    for (const node of Object.values(nodes))
      await untilLocal(node, 'sales', SUMMARY, `${written} ${written}`)
  }

  beforeAll(async () => {
    mesh = await CopyMesh.create()
    await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t (n INTEGER)'])
    await mkdir(mesh.at('shop'))
    await writeFile(mesh.at('shop', 't.csv'), 'n\n1\n')
    for (const name of ['a', 'b', 'c'] as const) await start(name)
    await untilEqual()
  })
  afterAll(() => mesh.remove())

  it('fails and loses no write of any node, and lets reads end on their state', async () => {
    const { postgres } = await call<NodeStatusView>('c', 'status')
    const client = new pg.Client(`postgres://writer@${postgres}/sales`)
    await client.connect()
    const writers = [
      ...Object.values(nodes).map((node) => () => write(node)),
      async () => {
        await client.query('BEGIN')
        await client.query('SELECT pg_advisory_xact_lock(1)')
        await client.query({ name: 'add', text: 'INSERT INTO t VALUES ($1)', values: [++numbers] })
        await client.query('COMMIT')
        written++
      },
    ]
    let isOver = false
    const writing = Promise.all(
      writers.map(async (writer) => {
        while (!isOver) await writer()
      }),
    )
    const move = async (): Promise<void> => {
      await nodes.a.transaction(
        'sales',
        async (transaction) => {
          const read = async () => await collect((await transaction.query(SUMMARY)).rows())
          const before = await read()
          await moveTo('b')
          await write(nodes.a)
          expect(await read()).toEqual(before)
        },
        { readOnly: true, route: 'local-only' },
      )
      for (const to of ['c', 'a', 'b']) {
        await moveTo(to, 'a')
        expect(await statusOf(to)).toMatchObject({ role: 'primary' })
        await Promise.all(Object.values(nodes).map(write))
      }
    }
    await Promise.all([writing, move().finally(() => (isOver = true))])
    await client.end()
    await untilEqual()
    expect((await readdir(mesh.folder)).filter((name) => /replaced|handover/.test(name))).toEqual(
      [],
    )
  })

  it('is refused for data files, and while the primary is down', async () => {
    await untilLocal(nodes.b, 'shop', 'FROM t', '1')
    await expect(promote('b', { database: 'shop' })).rejects.toThrow('there are none to move')
    await mesh.stop('b')
    await vi.waitFor(
      () => expect(promote('c')).rejects.toThrow('only a running primary can hand its writes over'),
      PATIENT,
    )
  })

  it('outlasts restarts, and completes when a node ended after the grant', async () => {
    await start('b')
    await write(nodes.c)
    expect((await statusOf('b'))?.handover).toContain('has the primary of sales')
    expect((await statusOf('a'))?.handover).toContain('sales.duckdb is no longer current')
    await untilEqual()

    // A folder in the place of the history keeps c from installing its file.
    const history = mesh.at('c', 'copies', 'sales', 'source.json')
    await rename(history, `${history}.old`)
    await mkdir(history)
    await vi.waitFor(async () => {
      await call('c', 'database-promote', { database: 'sales' })
      expect((await statusOf('b'))?.role).toBe('replica')
    }, PATIENT)
    expect(await askLocal(nodes.b, 'sales', SUMMARY)).toBe(`${written} ${written}`)
    await mesh.stop('c')
    await mesh.stop('b')
    await rename(history, `${history}.folder`)
    await start('c')
    await start('b')
    await write(nodes.a)
    expect(await statusOf('c')).toMatchObject({ role: 'primary' })
    await untilEqual()
  })

  it('keeps a file aside that the user has changed, when the writes return', async () => {
    await writeFile(mesh.at('sales.duckdb'), 'mine')
    await moveTo('a')
    await write(nodes.b)
    await untilEqual()
    const [aside = ''] = (await readdir(mesh.folder)).filter((name) => name.includes('replaced'))
    expect(await readFile(mesh.at(aside), 'utf8')).toBe('mine')
    expect(existsSync(mesh.at('a', 'copies', 'sales', 'handover.json'))).toBe(false)
  })

  it('takes the writes from a primary whose file is gone, and loses none', async () => {
    await write(nodes.a)
    await untilEqual()
    await rename(mesh.at('sales.duckdb'), mesh.at('gone.duckdb'))
    await moveTo('b')
    await write(nodes.a)
    await untilEqual()
  })

  it('gives up writes that only a faulty file has, but only by force', async () => {
    await mesh.stop('a')
    await mesh.stop('c')
    await ask(nodes.b, 'sales', 'INSERT INTO t VALUES (0)')
    const file = mesh.at('b', 'copies', 'sales', 'primary', 'sales.duckdb')
    await rename(file, mesh.at('gone.duckdb'))
    await start('a')
    await vi.waitFor(() => expect(promote('a')).rejects.toThrow('no follower has'), PATIENT)
    await collect(
      callControl({ dataDir: mesh.at('a') }, { method: 'database-take-over', database: 'sales' }),
    )
    await start('c')
    await write(nodes.b)
    await untilEqual()
  })

  it('lets a former primary stop following, once it has a state of the next one', async () => {
    await vi.waitFor(() => nodes.c.unfollow('sales'), PATIENT)
    expect(existsSync(mesh.at('c', 'copies', 'sales'))).toBe(false)
  })
})
