import { describe, expect, it } from 'vitest'
import { CopyPositions } from '../../../../src/databases/replication/copy-positions.ts'
import type { FollowerRole, SourceRole } from '../../../../src/databases/replication/copy-role.ts'

/** A primary that has taken over from state 5 of epoch 1. */
function reach(position: string, isLossless: boolean): Promise<string> {
  const cuts = [{ epoch: 1, run: 'r', sequence: 5, mark: null, nextEpoch: 2, isLossless }]
  const role = {
    kind: 'source',
    source: { history: { identity: '7', epoch: 2 } },
    lease: { hold: null, record: { cuts } },
  } as unknown as SourceRole
  return new CopyPositions('sales', () => role, 0).untilReached(
    position,
    new AbortController().signal,
  )
}

describe('the last write of a session, after a takeover', () => {
  it('moves into the new epoch if the follower had it', async () => {
    expect(await reach('7/1/0/5', false)).toBe('7/2/0/5')
    expect(await reach('7/1/0/6', true)).toBe('7/2/0/6')
  })

  it('is reported as lost otherwise, with a position to go on from', async () => {
    await expect(reach('7/1/0/6', false)).rejects.toMatchObject({
      code: 'ERR_WRITE_LOST',
      details: { position: '7/2/0/0' },
    })
    expect(await reach('7/2/0/0', false)).toBe('7/2/0/0')
  })
})

const { signal } = new AbortController()
const VERSION = { identity: '7', epoch: 2, sequence: 9 }
const BEHIND = {
  code: 'ERR_TOO_STALE',
  details: { database: 'sales', started: 'no', reason: 'position' },
}

function sourceOf(lease: object | null): CopyPositions {
  const source = {
    history: VERSION,
    position: () => VERSION,
    settledPosition: () => Promise.resolve(VERSION),
  }
  return new CopyPositions('sales', () => ({ kind: 'source', source, lease }) as never, 1.5)
}

/** A follower that advances no further. `waitsMs` lists how long each read would have waited. */
function followerOf(fields: object = {}): CopyPositions & { waitsMs: number[] } {
  const waitsMs: number[] = []
  const until = (holds: () => boolean, withinMs: number): Promise<boolean> => {
    waitsMs.push(withinMs)
    return Promise.resolve(holds())
  }
  const follower = {
    served: VERSION,
    shown: { ...VERSION, sequence: 10 },
    isOrphaned: false,
    lagMs: 3,
    stalenessMs: 4,
    until,
    ...fields,
  }
  const role = { kind: 'follower', follower } as unknown as FollowerRole
  return Object.assign(new CopyPositions('sales', () => role, 1.5), { waitsMs })
}

const figuresOf = (one: CopyPositions) => [
  one.refusal,
  one.isOrphaned(),
  one.lagMs(),
  one.stalenessMs(),
]

describe('a source', () => {
  it('reports itself as the primary, and has every position up to its epoch', async () => {
    const source = sourceOf(null)
    expect(source.report()).toEqual({
      state: 'primary',
      system: '7',
      timeline: 2,
      startedUs: 1_500,
    })
    expect([...figuresOf(source), await source.position()]).toEqual([null, false, 0, 0, '7/2/0/9'])
    expect(await source.untilReached('7/1/0/FF', signal)).toBe('7/1/0/FF')
    for (const foreign of ['8/9/0/1', 'garbage'])
      expect(await source.untilReached(foreign, signal)).toBe('7/2/0/9')
  })

  it('refuses a position of a later epoch, since it has been taken over', async () => {
    await expect(sourceOf(null).untilReached('7/3/0/1', signal)).rejects.toMatchObject(BEHIND)
  })

  it('has no position while the mesh or its lease refuses it', async () => {
    const [unused, held] = [
      sourceOf(null),
      sourceOf({ hold: 'held', confirmRead: () => Promise.resolve(false) }),
    ]
    unused.handlePrimary({ refusal: 'unused', inUse: null, isUp: true })
    expect([figuresOf(unused), figuresOf(held)]).toEqual([
      ['unused', true, null, null],
      ['held', true, null, null],
    ])
    expect([held.report(), await held.current()]).toEqual([null, null])
    await expect(unused.untilReached('7/2/0/1', signal)).rejects.toMatchObject(BEHIND)
  })
})

describe('a follower', () => {
  it('reports its served state, and gives reads the newest that it has shown', async () => {
    const follower = followerOf()
    expect(follower.report()).toEqual({
      state: 'standby',
      system: '7',
      timeline: 2,
      startedUs: 1_500,
    })
    expect([...figuresOf(follower), await follower.position(), await follower.current()]).toEqual([
      null,
      false,
      3,
      4,
      null,
      '7/2/0/A',
    ])
    expect(followerOf({ served: null }).report()).toBeNull()
  })

  it.each([
    ['7/2/0/9', {}, true, 250],
    ['7/2/0/9', { mayTakeOver: true }, true, 250],
    ['7/2/0/A', {}, false, 250],
    ['7/3/0/1', {}, false, 250],
    ['8/2/0/1', {}, false, 250],
    ['garbage', {}, false, 0],
    ['7/1/0/1', {}, true, 0],
    ['7/1/0/1', { mayTakeOver: false }, false, 0],
    ['7/2/0/A', { isOrphaned: true }, false, 0],
    ['7/2/0/1', { isAstray: true }, false, 250],
    ['7/2/0/1', { served: null }, false, 250],
  ])('has %s with %j: %s', async (position, fields, isReached, waitMs) => {
    const follower = followerOf(fields)
    const outcome = await follower
      .untilReached(position, signal)
      .catch(({ code }) => code as string)
    expect([outcome, follower.waitsMs]).toEqual([isReached ? position : 'ERR_TOO_STALE', [waitMs]])
  })

  it.each([
    [{}, 30_000, [250, 1_500]],
    [{}, 1_000, [250, 250]],
    [{ isSourceOverloaded: false }, 30_000, [250]],
    [{ lagMs: 6_000 }, 30_000, [250]],
    [{ problem: 'a full disk' }, 30_000, [250]],
    [{ isOrphaned: true }, 30_000, [0]],
  ])('keeps a read from an overloaded source: %j, %i ms', async (fields, timeoutMs, waitsMs) => {
    const changedTables = () => Promise.resolve(null)
    const follower = followerOf({
      isSourceOverloaded: true,
      problem: null,
      changedTables,
      ...fields,
    })
    const read = { timeoutMs, ignores: () => Promise.resolve(true) }
    await expect(follower.untilReached('7/2/0/A', signal, read)).rejects.toMatchObject(BEHIND)
    expect(follower.waitsMs).toEqual(waitsMs)
  })
})
