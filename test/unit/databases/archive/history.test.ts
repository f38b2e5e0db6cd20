import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import type { MeshError } from '../../../../src/base/errors.ts'
import { StoreError } from '../../../../src/databases/archive/archive-error.ts'
import { findHistories, HistoryWriter } from '../../../../src/databases/archive/history-writer.ts'
import { listMoments } from '../../../../src/databases/archive/moments.ts'
import { restore } from '../../../../src/databases/archive/restore.ts'
import type { ObjectStore } from '../../../../src/databases/archive/stores/object-store.ts'
import { sweep } from '../../../../src/databases/archive/sweep.ts'
import { verify } from '../../../../src/databases/archive/verify.ts'
import {
  firstRun,
  type History,
  nextRun,
} from '../../../../src/databases/replication/core/lineage.ts'
import { silentLog } from '../../../support/log.ts'
import { takenState } from '../../../support/taken-state.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const folder = await mkdtemp(join(tmpdir(), 'archive-'))
const objects = new Map<string, Uint8Array>()
let nowMs = 0
let restores = 0
let runs: string[] = []
let putFails: StoreError['kind'] | null = null
let warnings: readonly string[] = []
let beforeWrite = (): void => {}

const store: ObjectStore = {
  url: 'memory',
  get: async (key) => objects.get(key) ?? null,
  put: async (key, bytes) => {
    beforeWrite()
    if (putFails) throw new StoreError(putFails, putFails, '')
    objects.set(key, bytes)
  },
  create: async (key, bytes) => !objects.has(key) && (await store.put(key, bytes).then(() => true)),
  async *list(under, start = '') {
    const prefix = under === '' ? '' : `${under}/`
    for (const key of [...objects.keys()].sort())
      if (key.startsWith(prefix + start)) yield key.slice(prefix.length).replace(/\/.*/, '')
  },
  makeFolder: async () => {},
  check: async () => [],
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
  const deps = { store, database, lineage, spoolFolder: folder, onSent: () => {}, log: silentLog }
  const writer = await HistoryWriter.open(deps, await findHistories(deps), nowMs)
  const save = async (...texts: string[]) => {
    const taken = takenState(lineage, texts, nowMs)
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
  const view = await restore(
    store,
    { wallMs, history },
    { path, checkpoint: async () => {}, onProgress: () => {}, signal },
  )
  warnings = view.warnings
  return await readFile(join(path, '0.csv'), 'utf8')
}

/** Restores the moment, or else each moment that the error names. */
function restoredOrNamed(wallMs?: number): Promise<string | string[]> {
  return restored(wallMs).catch((error: unknown) => {
    const named = [...(error as MeshError).nextStep.matchAll(/--at (\S+Z)/g)]
    return Promise.all(named.map(([, at = '']) => restored(Date.parse(at))))
  })
}

function keysLike(pattern: RegExp): string[] {
  return [...objects.keys()].filter((key) => pattern.test(key))
}

/** A primary that has saved a, b and c, after 10, 20 and 30 seconds of the given day. */
async function threeStates(day = 0) {
  nowMs = day * DAY_MS
  const one = await primary()
  for (const text of ['a', 'b', 'c']) {
    nowMs += 10_000
    await one.save(text)
  }
  return one
}

beforeEach(() => {
  objects.clear()
  runs = []
  putFails = null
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
    expect((await primary()).writer.number).toBe(0)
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
    expect(await writer.isAtHead()).toBe(true)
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

  it('takes no block that was overwritten while it was read', async () => {
    const { writer } = await primary()
    const taken = takenState(firstRun('1', 'first', null), ['a'], nowMs)
    const missed = await writer.upload({ ...taken, read: async () => Buffer.from('other') })
    expect([missed.length, keysLike(/blocks/)]).toEqual([1, []])
  })

  it.each(['missing', 'empty', 'torn'])(
    'gives a moment or names one, with any object %s',
    async (harm) => {
      await threeStates()
      for (const [key, bytes] of [...objects]) {
        if (harm === 'missing') objects.delete(key)
        else objects.set(key, bytes.subarray(0, harm === 'empty' ? 0 : -1))
        for (const [number, atMs] of [
          [1, 10_000],
          [2, 20_000],
          [3, undefined],
        ] as const)
          expect(await restoredOrNamed(atMs), key).toEqual(
            key.includes(`/000000000${number}`)
              ? expect.arrayContaining([expect.any(String)])
              : 'abc'[number - 1],
          )
        objects.set(key, bytes)
      }
    },
  )

  it('is restored, verified and continued without its head and retention', async () => {
    const one = await threeStates()
    for (const key of keysLike(/^histories/)) objects.delete(key)
    expect([await restored(25_000), (await one.verify()).states]).toEqual(['b', 3])
    const next = await primary({ epoch: 2, run: 'second' })
    await next.save('d')
    await next.sweep(DAY_MS)
    expect(await next.verify()).toMatchObject({ states: 4, faults: [] })
  })

  it.each([/blocks\/0+3-/, /(blocks|states)\/0+3/])(
    'gets past an unfinished %s',
    async (pattern) => {
      const { writer } = await threeStates()
      await writer.history.writeHead({ number: 2, currentMs: 20_000 })
      for (const key of keysLike(pattern)) objects.set(key, Buffer.of())
      expect([await restored(), warnings.length]).toEqual(['b', 1])
      await (await primary({ epoch: 2, run: 'second' })).save('c')
      expect([await restored(), warnings.length]).toEqual(['c', 0])
    },
  )

  it('shows a lost state as a gap, also after a sweep', async () => {
    const { writer, sweep } = await threeStates()
    for (const key of keysLike(/states\/0+2/)) objects.delete(key)
    nowMs = DAY_MS
    await sweep(7 * DAY_MS)
    expect(await restoredOrNamed(25_000)).toEqual(['a', 'c'])
    expect((await listMoments(await writer.history.survey())).moments).toMatchObject([
      { state: 1, untilMs: 10_000, isBeforeGap: true },
      { state: 3, wallMs: 30_000, isBeforeGap: false },
    ])
  })

  it('takes thinning for no gap', async () => {
    const { save, sweep } = await threeStates()
    for (let day = 0; day < 3; day++, nowMs += DAY_MS) {
      await save('c')
      await sweep(7 * DAY_MS)
    }
    expect([keysLike(/states/).length, await restored(25_000)]).toEqual([2, 'a'])
  })

  it.each([365, 3, -3, -365])(
    'keeps every moment after a clock was off by %i days',
    async (days) => {
      const { save, sweep } = await threeStates(1_000)
      const startMs = nowMs
      const moments = [days * DAY_MS, days * DAY_MS + 10_000, 60_000, 70_000]
      for (const afterMs of moments) {
        nowMs = startMs + afterMs
        await save(String(afterMs))
        await sweep(2 * DAY_MS)
      }
      nowMs += DAY_MS
      await sweep(2 * DAY_MS)
      expect(await restored(startMs - 15_000)).toBe('a')
      for (const afterMs of moments) expect(await restored(startMs + afterMs)).toBe(String(afterMs))
      for (let day = 0; day < 9; day++, nowMs += DAY_MS) {
        await save(`day ${day}`)
        await sweep(2 * DAY_MS)
      }
      expect(keysLike(/states\/0+[1-7]\./)).toEqual([])
    },
  )

  it('fills no gap with a state that was idle while the clock was ahead', async () => {
    const { save } = await threeStates()
    nowMs = HOUR_MS
    await save('c')
    nowMs = 60_000
    await save('d')
    await expect(restored(600_000)).rejects.toThrow('does not cover')
  })

  it('warns of a moment that the clock has passed twice', async () => {
    const { save } = await threeStates()
    nowMs = 5_000
    await save('d')
    expect([await restored(12_000), warnings]).toEqual(['a', [expect.stringContaining('00:05')]])
  })

  it.each(['full', 'refused'] as const)('frees space at once only if %s', async (kind) => {
    const { sweep } = await threeStates()
    const before = objects.size
    nowMs += DAY_MS
    putFails = 'failed'
    await expect(sweep(HOUR_MS)).rejects.toThrow('failed')
    expect(objects.size).toBe(before)
    putFails = kind
    await expect(sweep(HOUR_MS)).rejects.toThrow(kind)
    expect([keysLike(/blocks|states/).length, await restored()]).toEqual([3, 'c'])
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
