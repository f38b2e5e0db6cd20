/** Takeovers step by step, with the real drivers on simulated disks. */
import { type Copies, NEVER, script } from './script.ts'
import { describe, expect, it } from 'vitest'
import { QUORUM } from '../processes/coordination.ts'
import { newFile } from './database-file.ts'
import { commitOf } from './engine.ts'
import { DATABASE, type Host } from './host.ts'

const MANUAL = { policy: 'sync=1' } as const
const ASYNC = { policy: 'failover=auto, sync=0' } as const
const AUTO = { isAutomatic: true, isSynchronous: true, blocksAlone: false }
const READ = { sql: 'read', parameters: [], signal: NEVER }
const refused = (text: RegExp, code = 'ERR_HANDOVER') => ({
  code,
  text: expect.stringMatching(text) as unknown,
})
const noWrites = (text: RegExp) => refused(text, 'ERR_NOT_PRIMARY')

const confirmRead = (copies: Copies, host: Host): Promise<boolean | undefined> =>
  copies.at(host, async ({ engine }) => await engine.confirmRead?.(NEVER))

/** Returns the function that mends the links. */
function isolate({ network, hosts }: Copies, { name }: Host): () => void {
  const mends = [QUORUM, ...hosts.map((host) => host.name)]
    .filter((other) => other !== name)
    .map((other) => network.cut(name, other))
  return () => mends.forEach((mend) => mend())
}

/** Replaces the database of a stopped node by an empty one. */
function loseData({ disk, path, folder }: Host, isFolderLost: boolean): void {
  for (const lost of [path, `${path}.wal`, ...(isFolderLost ? [folder] : [])])
    if (disk.find(lost) !== undefined) disk.remove(lost)
  disk.write(disk.make(path), newFile())
}

describe('the synchronous follower', () => {
  it(
    'takes over at once, and the old primary follows with nothing to keep aside',
    script({}, async (copies) => {
      const { a, b } = copies
      for (const kind of ['rows', 'bulk', 'schema', 'rows'] as const) await copies.write(a, kind)
      await copies.kill(a)
      await copies.until(() => copies.writers === 'b', 300)
      expect([await copies.read(b), await copies.write(b)]).toEqual([4, 5])
      a.start()
      await copies.settle(2_000)
      expect([
        await copies.read(a),
        copies.keptAside(a),
        copies.logged(/a: b has taken over shop. This node follows/),
      ]).toEqual([5, [], 1])
      expect(
        copies.logged(/b: This node has taken over the writes of shop, in epoch 2\. Since/),
      ).toBe(1)
      for (const host of [a, b])
        expect(copies.node(host).takeover.recordOf(DATABASE)).toMatchObject({
          epoch: 2,
          follower: { name: 'a' },
        })
      await copies.kill(b)
      await copies.until(
        () => copies.logged(/a: This node has taken over the writes of shop, in epoch 3\.$/) === 1,
        300,
      )
      expect(copies.logged(/has changed while|does not advance/)).toBe(0)
    }),
  )

  it(
    'stays listed beside an idle primary, and confirms a small commit without a state',
    script({}, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      await copies.pass(5_000)
      await copies.write(a)
      await copies.write(a)
      expect(await copies.read(b)).toBeLessThan(3)
      expect([
        copies.logged(/challenged/),
        copies.logged(/a: b is the synchronous follower/),
        copies.logged(/no longer/),
      ]).toEqual([0, 1, 0])
      expect([
        copies.node(b).replica.follower?.isSynchronous,
        b.disk.list(`${b.folder}/slots`).length,
      ]).toEqual([true, 2])
      expect([a, b].map((host) => copies.node(host).takeover.isRecorded(DATABASE))).toEqual([
        false,
        true,
      ])
    }),
  )

  it(
    'confirms nothing from the moment at which it asks for the writes',
    script({}, async (copies) => {
      const { a, b, network } = copies
      await copies.write(a)
      network.cut('b', QUORUM)
      network.cut('a', QUORUM)
      copies.node(b).membership.declareFailed('a')
      await copies.pass(1)
      expect(await copies.refusal(() => copies.write(a))).toMatchObject({
        code: 'ERR_QUERY_AMBIGUOUS',
      })
    }),
  )

  it(
    'has its confirmed commits after a power cut of all',
    script({}, async (copies) => {
      const { a, b } = copies
      for (let count = 0; count < 3; count++) await copies.write(a)
      for (const host of [a, b]) host.cutPower()
      b.start()
      await copies.until(() => copies.writers === 'b')
      b.cutPower()
      await copies.restart(b)
      expect(await copies.read(b)).toBe(3)
    }),
  )

  it(
    'repeats a promotion that its disk has refused, and says so once',
    script({}, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      b.disk.failure = { code: 'EROFS', ratio: 1 }
      await copies.kill(a)
      await copies.pass(3_500)
      b.disk.failure = null
      await copies.until(() => copies.writers === 'b', 1_200)
      expect([
        await copies.read(b),
        copies.logged(/b: The takeover of shop does not advance/),
      ]).toEqual([1, 1])
    }),
  )

  it(
    'follows again if another is forced to take over meanwhile',
    script({ nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      b.disk.failure = { code: 'EROFS', ratio: 1 }
      await copies.kill(a)
      await copies.pass(100)
      await copies.force(c)
      b.disk.failure = null
      await copies.write(c)
      a.start()
      await copies.settle()
      expect([copies.writers, await copies.read(b)]).toEqual(['c', 1])
    }),
  )

  it(
    'is replaced when it fails, with the reason in the log',
    script({ nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      b.disk.failure = { code: 'EROFS', ratio: 1 }
      await copies.write(a)
      await copies.until(() => copies.record?.follower?.name === 'c', 1_000)
      expect(copies.logged(/b is no longer .*: EROFS.* writes go on/)).toBe(1)
      await copies.kill(c)
      await copies.pass(100)
      expect(copies.logged(/c is no longer .*: it is down/)).toBe(1)
    }),
  )

  it(
    'neither confirms nor takes over once its node stops',
    script({}, async (copies) => {
      const { a, b } = copies
      await copies.at(b, ({ takeover }) => takeover.retire())
      await copies.write(a)
      await copies.pass(2_000)
      expect([
        copies.record?.follower,
        copies.logged(/no longer .*: it has no copy that could take over/),
      ]).toEqual([null, 1])
    }),
  )

  it(
    'is not chosen if it may not write',
    script({ isStopped: true }, async (copies) => {
      const { a, b } = copies
      await copies.restart(a)
      copies.node(a).membership.denied.add('writes')
      b.start()
      await copies.pass(2_000)
      expect(copies.record?.follower).toBeNull()
      await copies.kill(a)
      expect(await copies.refusal(() => copies.force(b))).toMatchObject(
        refused(/peers.writes at a does not allow it/),
      )
    }),
  )

  it(
    'takes over from a primary that has gone back to an older file',
    script({}, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      await copies.pass(300)
      a.kill()
      a.disk.remove(`${a.path}.wal`)
      a.start()
      await copies.until(() => copies.writers === 'b', 3_000)
      expect(await copies.read(b)).toBe(1)
    }),
  )

  it(
    'is never overtaken by another follower',
    script({ nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      const { process, engine } = copies.node(a)
      b.disk.syncMsMin = 500
      await copies.pass(1)
      copies.runAt(process, () => engine.execute({ ...READ, sql: 'rows 1' }))
      await copies.pass(100)
      expect(await copies.read(c)).toBe(0)
      b.disk.syncMsMin = 0
      await copies.pass(3_000)
      expect(await copies.read(c)).toBe(1)
    }),
  )
})

describe('a primary', () => {
  it(
    'without a quorum refuses writes and strong reads when its lease ends',
    script(MANUAL, async (copies) => {
      const { a } = copies
      const transaction = await copies.begin(a)
      const mend = copies.network.cut('a', QUORUM)
      expect([await copies.write(a), await confirmRead(copies, a)]).toEqual([1, true])
      await copies.pass(5_000)
      expect(await copies.refusal(() => copies.write(a))).toMatchObject({
        ...noWrites(/lease has run out/),
        seconds: 0,
      })
      expect([await confirmRead(copies, a), await copies.read(a)]).toEqual([false, 1])
      expect(await copies.at(a, async ({ engine }) => engine.currentPosition?.())).toBeNull()
      expect(await copies.refusal(() => copies.at(a, () => transaction.commit()))).toMatchObject({
        code: 'ERR_TRANSACTION_LOST',
        seconds: 10,
      })
      expect(copies.node(a).replica.gate.running).toBe(0)
      mend()
      await copies.pass(3_500)
      expect(await copies.write(a)).toBe(2)
    }),
  )

  it(
    'that is cut off leaves its write ambiguous, and keeps it aside',
    script({}, async (copies) => {
      const { a, b } = copies
      const mend = isolate(copies, a)
      const { seconds, ...error } = await copies.refusal(() => copies.write(a))
      expect(error).toMatchObject(
        refused(/neither its follower nor its lease/, 'ERR_QUERY_AMBIGUOUS'),
      )
      expect([seconds >= 8, seconds <= 10, await copies.write(b)]).toEqual([true, true, 2])
      a.disk.failure = { code: 'ENOSPC', ratio: 1 }
      mend()
      await copies.until(() => copies.logged(/cannot follow yet/) > 0)
      await copies.pass(2_500)
      expect(await copies.refusal(() => copies.write(a))).toMatchObject({ code: 'ERR_NOT_PRIMARY' })
      a.disk.failure = null
      await copies.settle()
      expect([
        copies.keptAside(a),
        await copies.read(a),
        copies.logged(/cannot follow yet/),
        copies.logged(/It is kept as/),
      ]).toEqual([[1], 2, 1, 1])
    }),
  )

  it(
    'ends a waiting write as soon as it hears of the takeover',
    script({}, async (copies) => {
      copies.network.cut('a', 'b')
      copies.node(copies.b).membership.declareFailed('a')
      expect(await copies.refusal(() => copies.write(copies.a))).toMatchObject({
        ...refused(/but b has taken over/, 'ERR_QUERY_AMBIGUOUS'),
        seconds: 0,
      })
    }),
  )

  it(
    'waits for coordination after a restart',
    script(MANUAL, async (copies) => {
      const { a } = copies
      const mend = copies.network.cut('a', QUORUM)
      await copies.restart(a)
      expect([copies.writers, await confirmRead(copies, a)]).toEqual(['', false])
      expect(await copies.refusal(() => copies.write(a))).toMatchObject(
        noWrites(/coordination has not confirmed yet/),
      )
      mend()
      await copies.until(() => copies.writers === 'a', 4_000)
    }),
  )

  it(
    'with withoutFollower=block takes no write without a follower',
    script({ policy: 'withoutFollower=block' }, async (copies) => {
      const { a, b } = copies
      await copies.kill(b)
      await copies.pass(100)
      expect(await copies.refusal(() => copies.write(a))).toMatchObject(
        noWrites(/no synchronous follower. Start a follower/),
      )
      expect([await confirmRead(copies, a), copies.logged(/writes wait, and nobody/)]).toEqual([
        true,
        1,
      ])
    }),
  )

  it(
    'gives a read transaction its snapshot at the begin',
    script({}, async (copies) => {
      const { a } = copies
      const reader = await copies.begin(a, 'read')
      await copies.write(a)
      expect(commitOf(await copies.at(a, () => reader.execute(READ)))).toBe(0)
    }),
  )

  it(
    'stops without waiting for a silent follower or quorum',
    script({}, async (copies) => {
      isolate(copies, copies.a)
      await copies.pass(1_200)
      const startMs = copies.scheduler.nowMs
      await copies.at(copies.a, ({ close }) => close())
      expect(copies.scheduler.nowMs - startMs).toBeLessThan(200)
    }),
  )

  it(
    'refuses a record that it cannot read',
    script(MANUAL, async (copies) => {
      const { a, coordination } = copies
      coordination.onChange = () => undefined
      const key = coordination.values('writers/')[0]?.key ?? ''
      coordination.change({ key, value: '{}', ifVersion: null }, copies.node(a).process)
      await copies.pass(5_000)
      expect(await copies.refusal(() => copies.write(a))).toMatchObject(
        noWrites(/lease has run out/),
      )
      expect(await copies.refusal(() => copies.force(copies.b))).toMatchObject(
        refused(/cannot read .* Upgrade/, 'ERR_PROTOCOL'),
      )
    }),
  )
})

describe('a faulty primary', () => {
  it.each(['ENOSPC', 'EROFS', 'EIO'] as const)('steps aside within 5 s after %s', (code) =>
    script({}, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      a.disk.failure = { code, ratio: 1 }
      await copies.refusal(() => copies.write(a))
      expect(await copies.refusal(() => copies.write(a))).toMatchObject(
        noWrites(/cannot be (written|read)/),
      )
      await copies.until(() => copies.writers === 'b', 4_000)
      expect([
        await copies.read(b),
        copies.logged(/no longer the synchronous/),
        copies.logged(/takes no more writes/),
      ]).toEqual([1, 0, 1])
    })(),
  )

  it('steps aside after a single failed write only if a follower would take over', async () => {
    for (const [setting, writer] of [
      [{}, 'b'],
      [MANUAL, 'a'],
    ] as const)
      await script(setting, async (copies) => {
        const { a } = copies
        const { engine, process } = copies.node(a)
        a.disk.onWrite = () => (a.disk.failure = { code: 'EIO', ratio: 1 })
        copies.runAt(
          process,
          () =>
            engine.replica.engine?.execute({ ...READ, sql: 'rows 1' }).catch((error: unknown) => {
              a.disk.onWrite = () => undefined
              a.disk.failure = null
              engine.replica.lease?.handleError(error)
            }) ?? Promise.resolve(),
        )
        await copies.pass(4_000)
        expect(copies.writers).toBe(writer)
      })()
  })

  it(
    'returns when its disk works again',
    script(MANUAL, async (copies) => {
      const { a } = copies
      a.disk.failure = { code: 'ENOSPC', ratio: 1 }
      await copies.refusal(() => copies.write(a))
      await copies.pass(1_000)
      expect([copies.writers, copies.node(a).replica.lease?.fault?.code]).toEqual([
        '',
        'ERR_FOLLOW',
      ])
      a.disk.failure = null
      await copies.until(() => copies.writers === 'a', 1_000)
      await copies.write(a)
      expect([copies.logged(/can write shop again/), a.disk.list(a.disk.path)]).toEqual([
        1,
        ['data', 'shop.duckdb', 'shop.duckdb.wal'],
      ])
    }),
  )

  it(
    'without its file is replaced by db:promote, and fetches the database anew',
    script(MANUAL, async (copies) => {
      const { a, b } = copies
      await copies.write(a)
      a.disk.remove(a.path)
      await copies.until(() => copies.writers === '', 2_000)
      await copies.pass(100)
      await copies.promote(b)
      await copies.settle()
      expect([copies.writers, await copies.read(a)]).toEqual(['b', 1])
    }),
  )

  it(
    'is not replaced by db:promote without a quorum',
    script(MANUAL, async (copies) => {
      const { a, b } = copies
      a.disk.remove(a.path)
      await copies.pass(2_000)
      const mend = copies.network.cut('b', QUORUM)
      expect(await copies.refusal(() => copies.promote(b))).toMatchObject(
        refused(/takeover of shop at b has not finished/),
      )
      mend()
      await copies.pass(10_000)
      expect(copies.writers).toBe('')
    }),
  )

  it(
    'notices another file in its place without a follower, until an operator accepts it',
    script(MANUAL, async (copies) => {
      const { a, b } = copies
      await copies.write(a, 'schema')
      await copies.kill(b)
      await copies.pass(100)
      a.kill()
      loseData(a, false)
      await copies.restart(a)
      await copies.pass(1_000)
      expect([await confirmRead(copies, a), copies.writers]).toEqual([false, ''])
      expect(await copies.refusal(() => copies.read(a))).toMatchObject({ code: 'ERR_NOT_SERVING' })
      const startMs = copies.scheduler.nowMs
      expect(await copies.force(a)).toMatch(/^The file of this node becomes the database/)
      expect([copies.scheduler.nowMs - startMs > 4_800, await copies.write(a)]).toEqual([true, 2])
    }),
  )
})

describe('a primary that has lost its data folder', () => {
  const returnEmpty = async (copies: Copies): Promise<void> => {
    await copies.write(copies.a)
    copies.a.kill()
    loseData(copies.a, true)
    await copies.restart(copies.a)
  }

  it(
    'serves nothing, and is not forced over a living writer',
    script({}, async (copies) => {
      const { a, b } = copies
      await returnEmpty(copies)
      await copies.pass(7_000)
      expect([copies.writers, await copies.read(b), await confirmRead(copies, a)]).toEqual([
        'b',
        1,
        false,
      ])
      expect(await copies.refusal(() => copies.read(a))).toMatchObject(
        refused(/knows another database called shop/, 'ERR_NOT_SERVING'),
      )
      expect(await copies.refusal(() => copies.force(a))).toMatchObject(
        refused(/b has the writes of the other database/),
      )
      expect(copies.logged(/a: The primary of shop takes no writes: .*--force/)).toBe(1)
    }),
  )

  it(
    'replaces the other database if it is forced, after its lease',
    script(MANUAL, async (copies) => {
      const { a, coordination } = copies
      await returnEmpty(copies)
      await copies.pass(500)
      const startMs = copies.scheduler.nowMs
      await copies.force(a)
      copies.node(a).database.promoteLocal()
      expect([copies.scheduler.nowMs - startMs > 4_800, await copies.write(a)]).toEqual([true, 2])
      expect(JSON.parse(coordination.values('writers/')[0]?.value ?? '')).toMatchObject({
        epoch: 2,
        writer: { name: 'a' },
        isChallenged: false,
        policy: { isSynchronous: false },
      })
    }),
  )

  it(
    'takes no writes until it reaches a quorum',
    script(MANUAL, async (copies) => {
      copies.network.cut('a', QUORUM)
      await returnEmpty(copies)
      expect(await copies.refusal(() => copies.write(copies.a))).toMatchObject(
        noWrites(/has not learned yet/),
      )
    }),
  )
})

describe('a mesh with too few voters', () => {
  it.each([
    [0, 'sync=1', /sync=1 is refused for shop: this mesh has no coordination group/],
    [0, 'failover=auto, sync=0', /failover=auto is refused .* 3 voters.* no coordination group/],
    [2, 'failover=auto, sync=0', /failover=auto is refused .* the group has 2/],
  ] as const)(
    'of %i lets a primary with %s write alone, until it has them',
    (voters, policy, text) =>
      script({ policy, isStopped: true }, async (copies) => {
        const { a, b, coordination } = copies
        coordination.voters = voters
        for (const host of [a, b]) host.start()
        await copies.pass(4_000)
        expect([
          await copies.write(a),
          await confirmRead(copies, a),
          copies.record,
          copies.logged(text),
        ]).toEqual([1, true, null, 0])
        await copies.pass(3_000)
        expect(copies.logged(text)).toBe(1)
        await copies.kill(b)
        await copies.restart(a)
        await copies.until(() => copies.writers === 'a')
        expect(await copies.write(a)).toBe(2)
        coordination.voters = 3
        b.start()
        await copies.settle(2_000)
      })(),
  )

  it(
    'holds writes with withoutFollower=block',
    script({ policy: 'withoutFollower=block', isStopped: true }, async (copies) => {
      copies.coordination.voters = 1
      await copies.restart(copies.a)
      expect(await copies.refusal(() => copies.write(copies.a))).toMatchObject(
        noWrites(/needs a synchronous follower, and a takeover needs 3/),
      )
    }),
  )

  it.each([
    [0, { sync: 1 }, 0, /sync=1 is refused/],
    [0, { failover: 'auto' }, 0, /failover=auto is refused/],
    [2, { failover: 'auto' }, 20, /the group has 2/],
  ] as const)('of %i refuses the change %j after %i s', (voters, settings, seconds, text) =>
    script({ policy: 'none', nodes: 3 }, async (copies) => {
      copies.coordination.voters = voters
      expect(await copies.refusal(() => copies.changePolicy(copies.a, settings))).toMatchObject({
        ...refused(text, 'ERR_OPTION_INVALID'),
        seconds,
      })
    })(),
  )

  it(
    'of 2 allows sync=1, and waits for no voter that cannot come',
    script({ policy: 'none' }, async (copies) => {
      copies.coordination.voters = 2
      expect(await copies.changePolicy(copies.a, { sync: 1 })).toMatchObject({ sync: 1 })
      expect(
        await copies.refusal(() => copies.changePolicy(copies.a, { failover: 'auto' })),
      ).toMatchObject({ seconds: 0 })
      expect(() => copies.node(copies.a).takeover.check(DATABASE, AUTO)).toThrow('the group has 2')
    }),
  )
})

describe('without sync=1', () => {
  it(
    'the freshest follower takes over after the lease, and the primary keeps the rest',
    script({ ...ASYNC, nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      const mends = [copies.network.cut('a', 'b')]
      await copies.write(a)
      await copies.pass(300)
      mends.push(copies.network.cut('a', 'c'))
      await copies.write(a)
      await copies.kill(a)
      expect(await copies.until(() => copies.writers !== '')).toBeCloseTo(5_200, -3)
      expect([copies.writers, await copies.read(c)]).toEqual(['c', 1])
      for (const mend of mends) mend()
      a.start()
      await copies.settle()
      expect([a, b].map((host) => copies.keptAside(host))).toEqual([[2], []])
    }),
  )

  it(
    'a follower keeps aside what a forced one lacks, also over a restart',
    script({ ...ASYNC, nodes: 3 }, async (copies) => {
      const { a, b, c } = copies
      await copies.kill(c)
      await copies.write(a)
      await copies.pass(300)
      for (const host of [a, b]) await copies.kill(host)
      await copies.restart(c)
      await copies.pass(8_000)
      expect([copies.writers, await copies.force(c)]).toEqual([
        '',
        expect.stringMatching(/has not heard of a since its start.* returns\.$/),
      ])
      b.start()
      await copies.until(
        () =>
          copies.node(c).replica.source !== null && b.node?.replica.follower?.served?.epoch === 2,
      )
      expect([copies.keptAside(b), await copies.read(b)]).toEqual([[1], 0])
    }),
  )

  it(
    'a follower that may not write neither takes over nor holds up another',
    script({ ...ASYNC, nodes: 3 }, async (copies) => {
      const { a, b } = copies
      copies.network.cut('a', 'c')
      copies.node(a).membership.denied.add('writes')
      await copies.write(a)
      await copies.pass(300)
      expect(await copies.read(b)).toBe(1)
      await copies.kill(a)
      expect(await copies.until(() => copies.writers !== '')).toBeLessThan(6_000)
      expect(copies.writers).toBe('c')
    }),
  )
})

describe('a forced takeover', () => {
  it.each([
    ['b', /^This copy is the synchronous follower/],
    ['c', /in the last .* may be lost.* The synchronous follower b has them all/],
  ])('at %s says what may be lost', (name, warning) =>
    script({ ...MANUAL, nodes: 3 }, async (copies) => {
      await copies.kill(copies.a)
      expect([await copies.force(copies.host(name) as Host), copies.writers]).toEqual([
        expect.stringMatching(warning),
        name,
      ])
    })(),
  )

  it(
    'is refused while the primary lives',
    script(MANUAL, async (copies) => {
      const { a, b } = copies
      expect(await copies.force(a)).toBe('')
      expect(await copies.refusal(() => copies.force(b))).toMatchObject(
        refused(/a has the writes of shop, and is alive/),
      )
      expect(copies.logged(/challenged/)).toBe(0)
      copies.network.cut('a', 'b')
      await copies.until(() => !copies.node(b).membership.isUp('a'))
      expect(await copies.refusal(() => copies.force(b))).toMatchObject({
        ...refused(/is alive/),
        seconds: 0,
      })
    }),
  )

  it(
    'is refused without a record, or without a quorum',
    script({ policy: 'none' }, async (copies) => {
      const { a, b } = copies
      await copies.kill(a)
      expect(await copies.refusal(() => copies.force(b))).toMatchObject(
        refused(/has no record of the writer/),
      )
      expect(copies.node(b).takeover.isRecorded(DATABASE)).toBe(false)
      copies.network.cut('b', QUORUM)
      expect(await copies.refusal(() => copies.force(b))).toMatchObject({
        code: 'ERR_NO_COORDINATION',
        seconds: 3,
      })
    }),
  )

  it(
    'is called off by its operator, and gives up after a minute',
    script(MANUAL, async (copies) => {
      const { a, b, scheduler } = copies
      await copies.kill(a)
      const operator = new AbortController()
      scheduler.after(1_000, () => operator.abort())
      await copies.refusal(() => copies.force(b, operator.signal))
      await copies.pass(6_000)
      expect(copies.writers).toBe('')
      b.disk.failure = { code: 'EROFS', ratio: 1 }
      const { seconds, ...error } = await copies.refusal(() => copies.force(b))
      expect([error, Math.abs(seconds - 60) < 3]).toEqual([refused(/has not finished/), true])
    }),
  )
})

describe('a change of the settings', () => {
  it(
    'puts them in force from any node, and out of force again',
    script({ policy: 'none' }, async (copies) => {
      const { a, b } = copies
      const none = { failover: 'manual', sync: 0, withoutFollower: 'continue' }
      expect([await copies.changePolicy(b, { sync: 0 }), copies.record]).toEqual([none, null])
      expect(await copies.changePolicy(b, { sync: 1, withoutFollower: 'block' })).toEqual({
        ...none,
        sync: 1,
        withoutFollower: 'block',
      })
      expect(await copies.changePolicy(a, { failover: 'auto' })).toEqual({
        failover: 'auto',
        sync: 1,
        withoutFollower: 'block',
      })
      expect([copies.record?.policy, await copies.write(a)]).toEqual([
        { ...AUTO, blocksAlone: true },
        1,
      ])
      expect(await copies.changePolicy(b, { withoutFollower: 'continue' })).toEqual({
        ...none,
        failover: 'auto',
        sync: 1,
      })
      await copies.changePolicy(b, { withoutFollower: 'block' })
      expect(await copies.changePolicy(b, { sync: 0 })).toEqual({ ...none, failover: 'auto' })
      expect(await copies.changePolicy(b, { failover: 'manual' })).toEqual(none)
      await copies.changePolicy(b, { sync: 1 })
      await copies.until(() => copies.record?.follower?.name === 'b', 1_000)
      await copies.changePolicy(b, { sync: 0 })
      copies.network.cut('a', QUORUM)
      await copies.pass(6_000)
      expect([await copies.write(a), await confirmRead(copies, a)]).toEqual([2, true])
      await copies.restart(a)
      expect(await copies.write(a)).toBe(3)
      await copies.kill(a)
      expect(await copies.refusal(() => copies.force(b))).toMatchObject(refused(/has no record/))
    }),
  )

  it(
    'is refused if it is invalid or forbidden, or finds no primary',
    script(ASYNC, async (copies) => {
      const { a, b } = copies
      expect(
        await copies.refusal(() => copies.changePolicy(b, { withoutFollower: 'block' })),
      ).toMatchObject(refused(/Add --sync 1/, 'ERR_OPTION_INVALID'))
      expect(await copies.refusal(() => copies.changePolicy(b, { sync: 2 as 1 }))).toMatchObject({
        code: 'ERR_PROTOCOL',
      })
      copies.node(a).membership.denied.add('settings')
      expect(await copies.refusal(() => copies.changePolicy(b, { sync: 1 }))).toMatchObject(
        refused(/Run the command at a/, 'ERR_FORBIDDEN'),
      )
      copies.network.cut('a', QUORUM)
      expect(await copies.changePolicy(b, {})).toMatchObject({ failover: 'auto', sync: 0 })
      expect(await copies.refusal(() => copies.changePolicy(a, { sync: 1 }))).toMatchObject({
        ...refused(/no quorum answers. They may still/, 'ERR_NO_COORDINATION'),
        seconds: 7,
      })
      await copies.restart(a)
      for (const host of [a, b])
        expect(await copies.refusal(() => copies.changePolicy(host, {}))).toMatchObject(
          noWrites(/no node has a DuckDB primary/),
        )
    }),
  )

  it(
    'waits 5 s for writes that began without a lease, and lets no other change in',
    script({ policy: 'none' }, async (copies) => {
      const { a, scheduler } = copies
      const { changePolicy, replica } = copies.node(a)
      const transaction = await copies.begin(a)
      const meanwhile: unknown[] = []
      scheduler.after(1_000, () => {
        meanwhile.push(replica.gate.closedFor)
        changePolicy({ database: DATABASE, settings: { sync: 1 } }).catch(({ code }) =>
          meanwhile.push(code),
        )
      })
      expect(await copies.refusal(() => copies.changePolicy(a, { sync: 1 }))).toMatchObject({
        ...refused(/is busy/),
        seconds: 5,
      })
      expect([meanwhile, replica.gate.closedFor]).toEqual([['writes', 'ERR_HANDOVER'], null])
      scheduler.after(1_000, () => void transaction.rollback())
      expect(await copies.changePolicy(a, { sync: 1 })).toMatchObject({ sync: 1 })
    }),
  )
})
