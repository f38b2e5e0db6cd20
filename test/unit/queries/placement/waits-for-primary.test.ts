import { describe, expect, it } from 'vitest'
import { type RouteHints, NO_HINTS } from '../../../../src/sql/hints.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { PRIMARY_WAIT_MS, Waits } from '../../../../src/queries/placement/waits.ts'
import { RetryBudget } from '../../../../src/queries/routing/core/retry-budget.ts'
import { testDatabases } from '../../../support/databases.ts'
import { VirtualClock } from '../../../support/clock.ts'

const request = { database: 'users', access: 'write', visited: [] } as const
const noPrimary = (started = 'no'): MeshError =>
  new MeshError('ERR_NO_PRIMARY', 'nobody', { details: { started } })

function setUp(primary: string | null = 'a') {
  const clock = new VirtualClock()
  const { databases, setMember } = testDatabases({ clock })
  clock.advance(10_000)
  const mesh = { primary, isUp: false }
  /** Each later primary has a higher timeline. */
  const announce = (peerId: string, timeline: number, isUp: boolean): void => {
    Object.assign(mesh, { primary: peerId, isUp })
    const inUse = { system: '7', timeline, peerId, name: peerId, sinceMs: 0, foundedMs: 0, term: 0 }
    const report = { state: 'primary', system: '7', timeline, startedUs: timeline } as const
    const server = { report, isOrphaned: false, inUse }
    setMember(peerId, [{ name: 'users', role: 'primary', engine: 'postgres', server }], {
      state: isUp ? 'alive' : 'failed',
    })
  }
  if (primary !== null) announce(primary, 1, false)
  const failOver = (): void => {
    announce('b', 2, true)
  }
  const wait = new Waits({ databases, retryBudget: new RetryBudget(), clock })
  const attempts: RouteHints[] = []
  const write = (
    deps: Partial<Parameters<typeof wait.run>[0]> = {},
    error: MeshError = noPrimary(),
  ): Promise<string> =>
    wait.run(
      {
        request,
        hints: NO_HINTS,
        lacking: new Set(),
        signal: new AbortController().signal,
        deadlineMs: clock.nowMs() + 30_000,
        ...deps,
      },
      (hints) => {
        attempts.push(hints)
        return mesh.isUp ? Promise.resolve(`on ${mesh.primary}`) : Promise.reject(error)
      },
    )
  return { clock, failOver, attempts, write, wait, databases }
}

describe('a write at a node that stops', () => {
  it('goes to a successor that comes in time, and the handover waits for that', async () => {
    const { clock, failOver, write, wait, databases } = setUp()
    wait.handleStopping(1_000)
    const written = write()
    await clock.pass(100)
    const startedMs = clock.nowMs()
    const resumed = databases
      .get('users')
      .untilWritesResume(Infinity)
      .then(() => clock.nowMs())
    await clock.pass(800)
    failOver()
    await clock.pass(100)
    expect(await written).toBe('on b')
    expect(await resumed).toBeGreaterThan(startedMs + 800)
  })

  it.each([0, 1_000])('is refused as not started after %i ms, also if it waits', async (ms) => {
    const { clock, write, wait } = setUp()
    const early = write().catch((error: unknown) => error)
    await clock.pass(100)
    wait.handleStopping(ms)
    const late = write().catch((error: unknown) => error)
    await clock.pass(ms + 40)
    const refusal = { code: 'ERR_DRAINING', details: { started: 'no' } }
    expect(await Promise.all([early, late])).toMatchObject([refusal, refusal])
  })
})

describe('a write without a primary', () => {
  it('waits, and runs on the primary that comes up', async () => {
    const { clock, failOver, attempts, write } = setUp()
    const writes = [write(), write()]
    await clock.pass(5_000)
    expect(attempts).toHaveLength(2)
    failOver()
    await clock.pass(20)
    expect(await Promise.all(writes)).toEqual(['on b', 'on b'])
    await clock.pass(20)
    expect(clock.pending).toBe(0)
  })

  it.each([
    ['shortly before its deadline', 30_000, 29_900],
    ['after a minute', 600_000, PRIMARY_WAIT_MS],
  ])('is refused %s, and has not started', async (_, deadlineMs, atMs) => {
    const { clock, write } = setUp()
    let refusal: unknown = null
    const written = write({ deadlineMs: clock.nowMs() + deadlineMs }).catch((error: unknown) => {
      refusal = error
    })
    await clock.pass(atMs - 100)
    expect(refusal).toBeNull()
    await clock.pass(200)
    await written
    expect(refusal).toMatchObject({ code: 'ERR_NO_PRIMARY', details: { started: 'no' } })
    expect(String(refusal)).toContain(`waited ${Math.round(atMs / 1000)} s`)
  })

  it('is refused at once where no server fails over, and where it must run locally', async () => {
    await expect(setUp(null).write()).rejects.toThrow('nobody')
    await expect(setUp().write({ hints: { ...NO_HINTS, localOnly: true } })).rejects.toThrow()
    await expect(setUp().write({ request: { ...request, visited: ['c'] } })).rejects.toThrow()
  })

  it('is not repeated when it may have started, or failed for another reason', async () => {
    const { write, attempts } = setUp()
    await expect(write({}, noPrimary('unknown'))).rejects.toThrow('nobody')
    await expect(write({}, new MeshError('ERR_SQL', 'typo'))).rejects.toThrow('typo')
    expect(attempts).toHaveLength(2)
  })

  it.each([
    ['names the refusal if it is stopped after a long wait', 100, 'nobody'],
    ['does not blame a short wait if it is stopped after a long run', 9_000, undefined],
  ])('%s', async (_, runMs, blocked) => {
    const { clock, failOver, wait } = setUp()
    const running = Promise.withResolvers<never>()
    const attempts = [() => Promise.reject(noPrimary()), () => running.promise]
    const { signal } = new AbortController()
    const waiting = { request, hints: NO_HINTS, lacking: new Set<string>(), signal }
    const details = wait
      .run({ ...waiting, deadlineMs: Infinity }, () => attempts.shift()!())
      .catch((error: MeshError) => error.details)
    await clock.pass(1_000)
    failOver()
    await clock.pass(runMs)
    running.reject(new MeshError('ERR_QUERY_CANCELLED', 'cancelled'))
    expect(await details).toEqual({ blocked })
  })

  it('leaves when its client does', async () => {
    const { clock, write } = setUp()
    const controller = new AbortController()
    const written = write({ signal: controller.signal })
    await clock.pass(50)
    controller.abort()
    await expect(written).rejects.toThrow()
    await clock.pass(20)
    expect(clock.pending).toBe(0)
  })

  it('a read of its session follows the primary that has taken over', async () => {
    const { clock, failOver, attempts, write } = setUp()
    const read = write({
      request: { ...request, access: 'read' },
      hints: { ...NO_HINTS, pinnedTo: 'a' },
    })
    await clock.pass(50)
    failOver()
    await clock.pass(20)
    await read
    expect([attempts[0]?.pinnedTo, attempts.at(-1)?.pinnedTo]).toEqual(['a', 'b'])
  })
})
