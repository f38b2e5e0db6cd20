import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { HistoryWriter } from '../../../../src/databases/archive/history-writer.ts'
import { restore } from '../../../../src/databases/archive/restore.ts'
import type { ObjectStore } from '../../../../src/databases/archive/stores/object-store.ts'
import { sweep } from '../../../../src/databases/archive/sweep.ts'
import { verify } from '../../../../src/databases/archive/verify.ts'
import {
  firstRun,
  type History,
  nextRun,
} from '../../../../src/databases/replication/core/lineage.ts'
import { digestOf, hashOf } from '../../../../src/databases/replication/hashes.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const folder = await mkdtemp(join(tmpdir(), 'archive-'))
const objects = new Map<string, Uint8Array>()
let nowMs = 0
let restores = 0
let runs: string[] = []
let beforeWrite = (): void => {}

const store: ObjectStore = {
  url: 'memory',
  get: async (key) => objects.get(key) ?? null,
  put: async (key, bytes) => {
    beforeWrite()
    objects.set(key, bytes)
  },
  create: async (key, bytes) => !objects.has(key) && (await store.put(key, bytes).then(() => true)),
  async *list(under, start = '') {
    for (const key of [...objects.keys()].sort())
      if (key.startsWith(`${under}/${start}`)) yield key.slice(under.length + 1)
  },
  delete: async (key) => {
    beforeWrite()
    objects.delete(key)
  },
}

/** A primary whose database is a folder with one small file for each text. */
async function primary(patch: Partial<History> = {}, database = 'shop') {
  const ended =
    patch.epoch === undefined ? [] : runs.map((run) => ({ run, sequence: 9, mark: null }))
  const lineage = { ...firstRun('1', 'first', null), reserved: 9, ended, ...patch }
  runs.push(lineage.run)
  const writer = await HistoryWriter.open(
    { store, database, lineage, spoolFolder: folder, onSent: () => {} },
    nowMs,
  )
  const save = async (...texts: string[]) => {
    const blocks = new Map(texts.map((text) => [hashOf(Buffer.from(text)), Buffer.from(text)]))
    const files = new Map(
      texts.map((text, at) => [
        `shop/${at}.csv`,
        { size: text.length, hashes: [hashOf(Buffer.from(text))] },
      ]),
    )
    const { identity, epoch, run } = lineage
    const description = {
      kind: 'folder',
      root: 'shop',
      tables: {},
      strict: false,
      duckdb: '',
    } as const
    const state = {
      stamp: { identity, epoch, run, sequence: 1, mark: null },
      description,
      files,
      digest: digestOf(files),
    }
    // Like a busy database, it has each block only once.
    const read = async (_: unknown, hash: string) => {
      const bytes = blocks.get(hash) ?? null
      blocks.delete(hash)
      return bytes
    }
    const taken = { state, currentMs: nowMs, wallMs: nowMs, read }
    expect(await writer.upload(taken)).toEqual([])
    return await writer.commit(taken)
  }
  const { history } = writer
  return {
    writer,
    save,
    sweep: (keepMs: number) => sweep(history, { keepMs, wallMs: () => nowMs }),
    verify: () => verify(history, () => {}),
  }
}

async function restored(wallMs?: number, history?: string): Promise<string> {
  const path = join(folder, String(restores++))
  const { signal } = new AbortController()
  await restore(
    store,
    { wallMs, history },
    { path, checkpoint: async () => {}, onProgress: () => {}, signal },
  )
  return await readFile(join(path, '0.csv'), 'utf8')
}

beforeEach(() => {
  objects.clear()
  runs = []
  nowMs = 1_000
  beforeWrite = () => {}
})
afterAll(() => rm(folder, { recursive: true }))

describe('an archive', () => {
  it('has the state of each moment, and names the ends of a gap', async () => {
    const { save } = await primary()
    for (const [atMs, text] of [
      [10_000, 'a'],
      [20_000, 'b'],
      [90_000, 'b'],
      [200_000, 'c'],
    ] as const) {
      nowMs = atMs
      await save(text)
    }
    expect(
      await Promise.all([19_999, 20_000, 95_000, undefined].map((at) => restored(at))),
    ).toEqual(['a', 'b', 'b', 'c'])
    await expect(restored(150_000)).rejects.toHaveProperty(
      'nextStep',
      expect.stringMatching(/01:30.*03:20/),
    )
    for (const atMs of [9_000, 230_000])
      await expect(restored(atMs)).rejects.toThrow('does not cover')
  })

  it('gets only what has changed, also from the next primary', async () => {
    const texts = Array.from({ length: 40 }, (_, at) => `row ${at}`)
    const { save } = await primary()
    await save(...texts)
    const { size } = objects
    await save(...texts)
    expect(objects.size).toBe(size)
    await (await primary({ epoch: 2, run: 'second' })).save(...texts.with(0, 'new'))
    expect(objects.size).toBe(size + 3)
  })

  it.each([
    ['8', 'shop', true],
    ['8', 'other', false],
    ['8 exported', 'shop', false],
  ])(
    'goes on after unseen takeovers with the file %s of %s: %s',
    async (inode, databaseId, goesOn) => {
      const origin = {
        inode: '7',
        databaseId: 'shop',
        head: '',
        mark: { checkpoints: 0, logBytes: 0 },
      }
      await (await primary({ origin })).save('a')
      const third = await primary({
        epoch: 3,
        run: 'third',
        ended: [],
        origin: { ...origin, inode, databaseId },
      })
      expect(third.writer.number > 0).toBe(goesOn)
    },
  )

  it('outlasts another database that was copied over the file', async () => {
    const origin = {
      inode: '7',
      databaseId: 'shop',
      head: 'a',
      mark: { checkpoints: 1, logBytes: 0 },
    }
    const first = { ...firstRun('1', 'first', origin), reserved: 9 }
    await (await primary(first)).save('a')
    const second = await primary(
      nextRun(first, 'second', { ...origin, databaseId: 'other', head: 'b' }),
    )
    expect(second.writer.number).toBe(0)
  })

  it('does not revive a history that a later primary has left behind', async () => {
    await (await primary()).save('a')
    await (await primary({ epoch: 2, run: 'replaced', ended: [] })).save('b')
    const ended = [{ run: 'first', sequence: 9, mark: null }]
    expect((await primary({ epoch: 2, run: 'put back', ended })).writer.number).toBe(0)
  })

  it('takes no state from a deposed primary', async () => {
    const deposed = await primary()
    await deposed.save('a')
    await (await primary({ epoch: 2, run: 'second' })).save('a')
    expect([await deposed.writer.isAtHead(), await deposed.save('stale')]).toEqual([false, false])
    await expect(primary()).rejects.toThrow('later primary')
    expect(await restored()).toBe('a')
  })

  it.each([
    { identity: '2' },
    { run: 'restored' },
    { epoch: 2, run: 'successor of a replaced file', ended: [] },
    {
      run: 'copied folder',
      origin: { inode: '7', head: '', mark: { checkpoints: 0, logBytes: 0 } },
      ended: [{ run: 'first', sequence: 9, mark: null }],
    },
  ])('outlasts a database with %j', async (other) => {
    const lost = await primary()
    await lost.save('precious')
    nowMs += DAY_MS
    const replacement = await primary(other)
    for (let day = 0; day < 4; day++, nowMs += DAY_MS) {
      await replacement.save(`empty ${day}`)
      await replacement.sweep(HOUR_MS)
    }
    await expect(restored()).rejects.toThrow('several histories')
    expect(await restored(1_000)).toBe('precious')
    expect(await restored(undefined, lost.writer.history.id)).toBe('precious')
  })

  it('names each object that is missing or changed', async () => {
    const one = await primary()
    for (const text of ['one', 'two']) await one.save(text, 'both')
    for (const [key, bytes] of [...objects]) {
      objects.set(key, bytes.with(-3, (bytes.at(-3) ?? 0) ^ 1))
      expect((await one.verify()).faults).toEqual([`memory/${key} is damaged`])
      objects.delete(key)
      expect((await one.verify()).faults).toEqual([`memory/${key} is missing`])
      objects.set(key, bytes)
    }
  })

  it('never gives another database for a moment that one does not cover', async () => {
    await (await primary({}, 'blog')).save('post')
    nowMs += DAY_MS
    await (await primary()).save('order')
    await expect(restored(1_000)).rejects.toThrow('several databases: blog, shop')
  })

  it('gives the states that a lost head or another lost state leaves whole', async () => {
    const { save, writer } = await primary()
    for (nowMs = 1_000; nowMs <= 5_000; nowMs += 1_000) await save(String(nowMs))
    objects.delete(`histories/${writer.history.id}.json`)
    objects.delete(`${writer.history.id}/states/0000000003.json`)
    expect([await restored(1_500), await restored(4_500), await restored()]).toEqual([
      '1000',
      '4000',
      '5000',
    ])
    await expect(restored(3_500)).rejects.toThrow('0000000003.json is missing')
  })

  it('gets the state of an idle database again that somebody has deleted', async () => {
    const { save, writer } = await primary()
    await save('a')
    objects.delete(`${writer.history.id}/states/0000000001.json`)
    await save('a')
    expect(await restored()).toBe('a')
  })

  it('gets blocks again that somebody has deleted', async () => {
    const { save, writer } = await primary()
    await save('a')
    objects.delete([...objects.keys()].find((key) => key.includes('/blocks/')) ?? '')
    await expect(restored()).rejects.toThrow('is missing')
    writer.forget(await writer.findLost())
    await save('a')
    expect(await restored()).toBe('a')
  })

  it('keeps an expired state for a day, since a restore may be reading it', async () => {
    const one = await primary()
    for (const text of ['old', 'new']) await one.save(text)
    const sizes = [objects.size]
    for (const afterMs of [DAY_MS, DAY_MS - 1, 1]) {
      nowMs += afterMs
      await one.sweep(HOUR_MS)
      sizes.push(objects.size)
    }
    expect(sizes).toEqual([8, 8, 8, 5])
  })

  it.each([1, 2, 3])(
    'stays whole and bounded through failures and takeovers (%i)',
    async (seed) => {
      const random = createRandom(seed)
      const primaries = [await primary()]
      const texts = ['a', 'b', 'c', 'd']
      const cut = new Error('cut off')
      const unlessCut = (error: unknown) => expect(error).toBe(cut)
      beforeWrite = () => {
        if (random() < 0.01) throw cut
      }
      for (let step = 1; step <= 300; step++) {
        nowMs += 2 * HOUR_MS
        // Few texts, so that blocks return after they were dropped.
        texts[Math.floor(4 * random() ** 3)] = `row ${Math.floor(8 * random())}`
        if (random() < 0.1)
          primaries.unshift(await primary({ epoch: step + 1, run: `run ${step}` }))
        for (const one of primaries.slice(0, 2)) {
          if (await one.writer.isAtHead()) await one.save(...texts).catch(unlessCut)
          await one.sweep(DAY_MS).catch(unlessCut)
        }
        if (step % 6 === 0) expect((await primaries[0]?.verify())?.faults).toEqual([])
      }
      expect(objects.size).toBeLessThan(130)
    },
  )
})
