/** Handovers step by step, with the real drivers on simulated disks. */
import { type Copies, NEVER, script } from './script.ts'
import { describe, expect, it } from 'vitest'
import { HANDOVER_PROTOCOL } from '../../../src/databases/replication/types.ts'
import { newFile } from './database-file.ts'
import { DATABASE, type Host } from './host.ts'

const PLAIN = { policy: 'none' } as const
const refused = (text: RegExp, code = 'ERR_HANDOVER') => ({
  code,
  text: expect.stringMatching(text) as unknown,
})

/** Sends a question of a handover, as a taker would. */
async function ask(
  copies: Copies,
  from: Host,
  question: object,
  to = 'a',
): Promise<Record<string, unknown>> {
  const bytes = Buffer.from(JSON.stringify({ database: DATABASE, ...question }))
  const options = { timeoutMs: 20_000, responseBytesMax: 2 ** 20 }
  const answer = await copies.at(from, ({ membership }) =>
    membership.plane.mesh.request(to, HANDOVER_PROTOCOL, bytes, options),
  )
  return JSON.parse(Buffer.from(answer).toString()) as Record<string, unknown>
}

/** Runs a callback at the first write to the disk for which a condition holds. */
function when({ disk }: Host, holds: () => boolean, strike: () => void): void {
  disk.onWrite = () => {
    if (!holds()) return
    disk.onWrite = () => undefined
    strike()
  }
}

const hasOffer = ({ node }: Host): boolean => node?.replica.note?.includes('not finished') === true
const isPaused = ({ node }: Host): boolean => node?.replica.gate.closedFor === 'writes'

describe('a handover', () => {
  it(
    'moves the writes there and back, and leaves no files behind',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      await copies.promote(b, a)
      expect([copies.writers, await copies.read(a), await copies.write(b)]).toEqual(['b', 1, 2])
      expect(copies.logged(/a: The writes of shop are handed over to b\. Since a handover/)).toBe(1)
      expect(copies.logged(/b: The writes of shop are taken over from a\. Since a handover/)).toBe(
        1,
      )
      await copies.settle()
      await copies.promote(b)
      await copies.promote(a)
      await copies.settle()
      expect([copies.writers, await copies.write(a), copies.node(a).replica.savedRole]).toEqual([
        'a',
        3,
        null,
      ])
      expect(copies.logged(/a: The writes of shop are taken over from b\.$/)).toBe(1)
      expect(a.disk.list(a.disk.path)).toEqual(['data', 'shop.duckdb', 'shop.duckdb.wal'])
      expect([a.disk.list(a.folder), b.disk.list(`${b.folder}/primary`)]).toEqual([
        ['source.json'],
        [],
      ])
      expect(a.disk.get(a.path).mode).toBe(0o600)
      await copies.promote(b)
      expect(copies.writers).toBe('b')
    }),
  )

  it(
    'keeps a file aside that has changed while it was not served',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      await copies.promote(b)
      await copies.settle()
      a.disk.write(a.disk.make(`${a.path}.wal`), Buffer.from('other commits'))
      a.disk.get(a.path).mode = 0o640
      await copies.promote(a)
      expect(a.disk.list(a.disk.path).map((name) => name.replace(/\d{8}T\d{9}Z/, 'TIME'))).toEqual([
        'data',
        'shop.duckdb',
        'shop.duckdb.replaced-TIME',
        'shop.duckdb.replaced-TIME.wal',
      ])
      expect([
        await copies.read(a),
        a.disk.get(a.path).mode,
        copies.logged(/has changed while/),
      ]).toEqual([1, 0o640, 1])
    }),
  )

  it(
    'needs no old file, but refuses a folder in its place',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.promote(b)
      await copies.settle()
      a.disk.remove(a.path)
      a.disk.make(a.path, 'folder')
      expect(await copies.refusal(() => copies.promote(a))).toMatchObject(
        refused(/stay at b: .* is not a file. Move it away/),
      )
      a.disk.remove(a.path)
      await copies.promote(a)
      expect([copies.writers, copies.logged(/has changed while/)]).toEqual(['a', 0])
    }),
  )

  it(
    'survives a power cut of both nodes right after it',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      for (const [giver, taker] of [
        [a, b],
        [b, a],
        [a, b],
        [b, a],
      ] as const) {
        const commit = await copies.write(giver)
        await copies.promote(taker)
        for (const host of [a, b]) host.cutPower()
        await copies.startAll()
        expect([copies.writers, await copies.read(taker)]).toEqual([taker.name, commit])
      }
    }),
  )

  it.each(['locks', 'writes'] as const)('gives open %s 5 s to end', (kind) =>
    script(PLAIN, async (copies) => {
      const { a, b, scheduler } = copies
      const { gate } = copies.node(a).replica
      const end = kind === 'locks' ? gate.enterLocks() : gate.enter()
      const closed: unknown[] = []
      scheduler.after(1_000, () => closed.push(gate.closedFor))
      const text = kind === 'locks' ? /advisory locks .* after 5 s/ : /transactions still ran/
      expect(await copies.refusal(() => copies.promote(b))).toMatchObject({
        ...refused(text),
        seconds: 5,
      })
      await copies.pass(100)
      expect([closed, gate.closedFor, await copies.write(a), a.disk.list(a.folder)]).toEqual([
        [kind],
        null,
        1,
        ['source.json'],
      ])
      expect([
        b.disk.list(`${b.folder}/primary`),
        copies.logged(/b: the writes of shop stay at a/),
      ]).toEqual([[], 1])
      scheduler.after(3_000, () => end?.())
      await copies.promote(b)
      expect(copies.writers).toBe('b')
    })(),
  )

  it(
    'waits for a slow disk of the giver',
    script(PLAIN, async (copies) => {
      await copies.write(copies.a)
      copies.a.disk.syncMsMax = 1_500
      await copies.promote(copies.b)
      expect([copies.writers, await copies.read(copies.b)]).toEqual(['b', 1])
    }),
  )

  it(
    'waits for the queries of the last one, for a while',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      const reader = await copies.begin(b, 'read')
      await copies.promote(b)
      await copies.settle()
      expect(await copies.refusal(() => copies.promote(a))).toMatchObject(refused(/still run at b/))
      await copies.at(b, () => reader.rollback())
      await copies.promote(a)
      expect(copies.writers).toBe('a')
    }),
  )
})

describe('a handover is refused', () => {
  it(
    'without a running primary',
    script(PLAIN, async (copies) => {
      await copies.kill(copies.a)
      expect(await copies.refusal(() => copies.promote(copies.b))).toMatchObject(
        refused(/^a with the primary of shop is down/),
      )
    }),
  )

  it(
    'at a node that is silent, stops, or has no whole copy',
    script({ ...PLAIN, nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      const mend = copies.network.cut('a', 'b')
      expect(await copies.refusal(() => copies.promote(b, a))).toMatchObject(
        refused(/b does not answer/),
      )
      mend()
      expect(copies.node(b).replication.leaveWrites(false)).toBeNull()
      expect(await copies.refusal(() => copies.promote(b))).toMatchObject(refused(/b is stopping/))
      c.disk.failure = { code: 'EROFS', ratio: 1 }
      copies.node(c).replica.follower?.handleDamage()
      expect(await copies.refusal(() => copies.promote(c))).toMatchObject(
        refused(/c cannot take the writes: this copy of shop is damaged/),
      )
    }),
  )

  it.each([
    ['a', 'writes', /stay at a: a allows no writes/],
    ['a', 'fetch', /a allows no fetch/],
    ['b', 'settings', /b takes no orders from a. Run the command at b/],
  ])('if %s denies %s', (name, right, text) =>
    script(PLAIN, async (copies) => {
      copies.node(copies.host(name) as Host).membership.denied.add(right)
      expect(await copies.refusal(() => copies.promote(copies.b, copies.a))).toMatchObject(
        refused(text, 'ERR_FORBIDDEN'),
      )
    })(),
  )

  it(
    'if the taker cannot get the last state',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      when(
        a,
        () => isPaused(a),
        () => (b.disk.failure = { code: 'ENOSPC', ratio: 1 }),
      )
      expect(await copies.refusal(() => copies.promote(b))).toMatchObject(
        refused(/stay at a: the disk .* is too full/),
      )
      expect(await copies.write(a)).toBe(2)
    }),
  )

  it(
    'if the giver cannot record its grant',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      when(
        b,
        () => b.disk.list(b.folder).includes('handover.json'),
        () => (a.disk.failure = { code: 'ENOSPC', ratio: 1 }),
      )
      expect(await copies.refusal(() => copies.promote(b))).toMatchObject(
        refused(/a has resumed its writes/),
      )
      a.disk.failure = null
      expect([
        copies.node(b).replica.savedRole,
        await copies.write(a),
        copies.logged(/a: The writes of shop stay here/),
      ]).toEqual([null, 1, 1])
    }),
  )
})

describe('the giver', () => {
  it(
    'pauses for one taker, until its time is up or it cancels',
    script({ ...PLAIN, nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      expect(await ask(copies, b, { ask: 'pause' })).toMatchObject({
        message: expect.stringMatching(/busy/) as unknown,
      })
      expect(await ask(copies, b, { ask: 'prepare' })).toMatchObject({ type: 'prepared' })
      const { id } = await ask(copies, b, { ask: 'pause' })
      expect(await ask(copies, c, { ask: 'pause' })).toMatchObject({ code: 'ERR_HANDOVER' })
      expect(await ask(copies, c, { ask: 'commit', id })).toEqual({ type: 'refused' })
      expect(await ask(copies, c, { ask: 'cancel' })).toEqual({ type: 'done' })
      expect(await copies.refusal(() => copies.write(a))).toMatchObject({ code: 'ERR_NOT_PRIMARY' })
      expect(await copies.until(() => !isPaused(a))).toBeCloseTo(15_000, -3)
      expect(await ask(copies, b, { ask: 'commit', id })).toEqual({ type: 'refused' })
      await ask(copies, b, { ask: 'prepare' })
      await ask(copies, b, { ask: 'pause' })
      copies.node(a).membership.denied.add('writes')
      await ask(copies, b, { ask: 'cancel' })
      expect(await copies.write(a)).toBe(1)
    }),
  )

  it(
    'repeats its grant, also after a restart',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await ask(copies, b, { ask: 'prepare' })
      const { id } = await ask(copies, b, { ask: 'pause' })
      copies.node(a).membership.denied.add('writes')
      const granted = await ask(copies, b, { ask: 'commit', id })
      expect(granted).toMatchObject({ type: 'granted', history: { epoch: 2, run: id } })
      await copies.restart(a)
      expect([await ask(copies, b, { ask: 'commit', id }), copies.writers]).toEqual([granted, ''])
      expect(await ask(copies, b, { ask: 'prepare' })).toMatchObject({
        message: 'a does not take the writes of shop',
      })
    }),
  )

  it(
    'deletes its spare files when it stops',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await ask(copies, b, { ask: 'prepare' })
      expect(a.disk.list(`${a.folder}/slots`)).toHaveLength(2)
      await copies.at(a, ({ close }) => close())
      expect(a.disk.list(a.folder)).toEqual(['source.json'])
    }),
  )

  it(
    'answers malformed questions and unknown databases with errors',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await expect(ask(copies, b, { ask: 'other' })).rejects.toMatchObject({ code: 'ERR_PROTOCOL' })
      expect(copies.node(a).replication.counters.dropped).toBe(1)
      expect(await ask(copies, b, { ask: 'prepare', database: 'other' })).toMatchObject({
        code: 'ERR_HANDOVER',
      })
      a.disk.failure = { code: 'EROFS', ratio: 1 }
      expect(await ask(copies, b, { ask: 'prepare' })).toMatchObject({
        code: 'ERR_HANDOVER',
        nextStep: expect.stringMatching(/^Check the disks/) as unknown,
      })
    }),
  )

  it(
    'with a full disk hands over, and fetches its copy anew',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      when(
        a,
        () => true,
        () => (a.disk.failure = { code: 'ENOSPC', ratio: 1 }),
      )
      await ask(copies, b, { ask: 'prepare' })
      a.disk.failure = null
      expect(a.disk.list(a.folder)).toEqual(['source.json'])
      await copies.promote(b)
      await copies.settle()
      expect(await copies.read(a)).toBe(1)
    }),
  )

  it(
    'without its file hands over only what a follower has, unless that is forced',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.promote(b)
      await copies.write(b)
      await copies.pass(500)
      const mend = copies.network.cut('a', 'b')
      copies.network.reset(copies.node(b).process)
      await copies.write(b)
      const { path } = copies.node(b).replica
      b.disk.write(b.disk.get(path), Buffer.alloc(8, 1), 100)
      mend()
      await copies.pass(1_000)
      expect(await copies.refusal(() => copies.promote(a))).toMatchObject(
        refused(/may have writes that no follower has/),
      )
      await copies.at(a, ({ replication }) => replication.force(DATABASE, NEVER))
      await copies.settle()
      expect([copies.writers, await copies.read(a), await copies.read(b)]).toEqual(['a', 1, 1])
      expect(
        b.disk.list(`${b.folder}/unmerged`).map((name) => name.replace(/.*epoch/, '')),
      ).toEqual(['-2-faulty.duckdb'])
      expect(copies.logged(/What was left of the faulty file/)).toBe(1)
    }),
  )

  it(
    'with a damaged file that a follower has whole hands over, and keeps the file',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      await copies.pass(500)
      a.disk.write(a.disk.get(a.path), newFile().subarray(1, 9), 100)
      await copies.promote(b)
      await copies.settle()
      await copies.promote(a)
      expect([
        await copies.read(a),
        copies.logged(/has changed while/),
        copies.keptAside(a),
      ]).toEqual([1, 1, []])
    }),
  )
})

describe('a taker with an offer', () => {
  it(
    'reports a silent giver after 10 s, and goes on asking',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      let mend = (): void => undefined
      when(
        a,
        () => hasOffer(b),
        () => (mend = copies.network.cut('a', 'b')),
      )
      const { seconds, ...error } = await copies.refusal(() => copies.promote(b))
      expect(error).toMatchObject(refused(/from a is not finished: a does not answer/))
      expect([seconds >= 10, seconds < 23, copies.writers]).toEqual([true, true, ''])
      await copies.pass(12_000)
      mend()
      await copies.settle()
      expect([
        copies.writers,
        copies.logged(/b: the handover of shop from a is not finished/),
      ]).toEqual(['b', 1])
    }),
  )

  it.each([false, true])('finishes after a restart; its work file is lost: %s', (isLost) =>
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      when(
        a,
        () => hasOffer(b),
        () => b.kill(),
      )
      await copies.refusal(() => copies.promote(b))
      if (isLost) b.disk.remove(`${b.folder}/primary/.shop.duckdb.handover`)
      b.start()
      await copies.settle()
      expect([copies.writers, await copies.read(b)]).toEqual(['b', 1])
    })(),
  )

  it(
    'withdraws after a restart of both, if nothing was granted',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      when(
        a,
        () => hasOffer(b),
        () => [a, b].forEach((host) => host.kill()),
      )
      await copies.refusal(() => copies.promote(b))
      await copies.startAll()
      await copies.until(() => !hasOffer(b))
      await copies.pass(100)
      expect([
        copies.writers,
        b.disk.list(`${b.folder}/primary`),
        copies.node(b).replica.savedRole,
      ]).toEqual(['a', [], null])
    }),
  )

  it.each([1, 2, 3, 4, 5, 6])(
    'ends with one primary after a power cut at each write, seed %i',
    (seed) =>
      script({ ...PLAIN, seed }, async (copies) => {
        const { a, b, scheduler } = copies
        const commit = await copies.write(a)
        let left = 3 * seed
        when(
          b,
          () => hasOffer(b) && --left === 0,
          () => scheduler.after(0, () => b.cutPower()),
        )
        await Promise.allSettled([copies.promote(b)])
        b.start()
        await copies.settle()
        expect([copies.writers, await copies.read(b)]).toEqual(['b', commit])
      })(),
  )
})

describe('a restart', () => {
  const restart = async (copies: Copies): Promise<void> => {
    await copies.at(copies.a, ({ replication }) => replication.lendWrites(true))
    await copies.restart(copies.a)
  }
  const isLent = ({ disk, folder }: Host): boolean => disk.list(folder).includes('lent')

  it(
    'lends the writes, and takes them back',
    script(PLAIN, async (copies) => {
      const { a } = copies
      await restart(copies)
      expect([copies.logged(/handed over to b/), copies.logged(/Writes to shop wait/)]).toEqual([
        1, 0,
      ])
      await copies.until(() => !isLent(a), 3_000)
      expect([copies.writers, copies.logged(/did not return/)]).toEqual(['a', 0])
    }),
  )

  it(
    'leaves the writes where they are after three tries',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.at(a, ({ replication }) => replication.lendWrites(true))
      copies.node(b).membership.denied.add('writes')
      await copies.restart(a)
      await copies.until(() => !isLent(a), 5_000)
      expect([
        copies.writers,
        copies.logged(/a: the writes of shop stay at b/),
        copies.logged(/did not return .*: .*b allows no writes/),
      ]).toEqual(['b', 3, 1])
    }),
  )

  it(
    'waits two minutes for a borrower that is down',
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      await copies.at(a, ({ replication }) => replication.lendWrites(true))
      b.kill()
      await copies.restart(a)
      await copies.at(a, ({ close }) => close())
      await copies.restart(a)
      expect(await copies.until(() => !isLent(a), 130_000)).toBeCloseTo(120_000, -4)
      expect(copies.logged(/did not return .*: this copy has not caught up/)).toBe(1)
    }),
  )

  it(
    'tries a second follower',
    script({ ...PLAIN, nodes: 3 }, async (copies) => {
      copies.node(copies.b).membership.denied.add('settings')
      await copies.at(copies.a, ({ replication }) => replication.lendWrites(true))
      expect([copies.writers, isLent(copies.a)]).toEqual(['c', true])
    }),
  )

  it.each([
    ['is down', /while this node restarts: no follower that may write is up/],
    ['may not write', /while this node restarts: no follower that may write is up/],
    ['refuses', /while this node restarts: b takes no orders/],
  ])('keeps the writes if the follower %s', (what, text) =>
    script(PLAIN, async (copies) => {
      const { a, b } = copies
      if (what === 'is down') await copies.kill(b)
      else if (what === 'refuses') copies.node(b).membership.denied.add('settings')
      else copies.node(a).membership.denied.add('writes')
      await copies.at(a, ({ replication }) => replication.lendWrites(true))
      expect([copies.writers, isLent(a), copies.logged(text)]).toEqual(['a', false, 1])
    })(),
  )

  it.each([
    ['auto', {}, 'b', ['locks after 5 s', 'transaction after 6 s']],
    ['manual', PLAIN, 'a', []],
  ])('evicts idle sessions only where a takeover would follow: %s', (_, plan, writer, expected) =>
    script(plan, async (copies) => {
      const { a, scheduler } = copies
      const { gate } = copies.node(a).replica
      const sinceMs = scheduler.nowMs
      const evicted: string[] = []
      const note = (what: string) =>
        evicted.push(`${what} after ${Math.round((scheduler.nowMs - sinceMs) / 1000)} s`)
      const unlock = gate.enterLocks(() => {
        note('locks')
        unlock?.()
      })
      const rollBack = gate.enter(() => {
        note('transaction')
        scheduler.after(100, rollBack)
      })
      await copies.at(a, ({ replication }) => replication.lendWrites(true))
      expect([copies.writers, evicted, gate.mayEvict]).toEqual([writer, expected, false])
    })(),
  )

  it(
    'for good gives the writes away with failover=auto',
    script({}, async (copies) => {
      const { a, b } = copies
      copies.node(b).membership.denied.add('settings')
      await copies.at(a, async ({ replication }) => replication.leaveWrites(false))
      expect(copies.logged(/Writes to shop wait for a takeover/)).toBe(1)
      copies.node(b).membership.denied.clear()
      await copies.at(a, async ({ replication }) => replication.leaveWrites(false))
      expect([copies.writers, isLent(a)]).toEqual(['b', false])
    }),
  )
})
