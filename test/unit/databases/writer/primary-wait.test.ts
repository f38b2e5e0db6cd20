import { describe, expect, it } from 'vitest'
import { type RouteHints, NO_HINTS } from '../../../../src/sql/hints.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { PRIMARY_WAIT_MS, PrimaryWait } from '../../../../src/databases/writer/primary-wait.ts'
import { VirtualClock } from '../../../support/clock.ts'

const request = { database: 'users', access: 'write', visited: [] } as const
const noPrimary = (started = 'no'): MeshError =>
  new MeshError('ERR_NO_PRIMARY', 'nobody', { details: { started } })

function setUp(primary: string | null = 'a') {
  const clock = new VirtualClock()
  const mesh = { primary, isUp: false }
  const wait = new PrimaryWait({
    primaryOf: () => mesh.primary,
    isPrimaryUp: () => mesh.isUp,
    clock,
  })
  const attempts: RouteHints[] = []
  const write = (
    parts: Partial<Parameters<typeof wait.run>[0]> = {},
    error: MeshError = noPrimary(),
  ): Promise<string> =>
    wait.run(
      {
        request,
        hints: NO_HINTS,
        lacking: new Set(),
        signal: new AbortController().signal,
        deadlineMs: 30_000,
        ...parts,
      },
      (hints) => {
        attempts.push(hints)
        return mesh.isUp ? Promise.resolve(`on ${mesh.primary}`) : Promise.reject(error)
      },
    )
  return { clock, mesh, wait, attempts, write }
}

describe('a write without a primary', () => {
  it('waits, and runs on the primary that comes up', async () => {
    const { clock, mesh, wait, write } = setUp()
    const writes = [write(), write()]
    await clock.pass(5_000)
    expect(wait.waiting).toBe(2)
    Object.assign(mesh, { primary: 'b', isUp: true })
    await clock.pass(20)
    expect(await Promise.all(writes)).toEqual(['on b', 'on b'])
    expect(wait.waiting).toBe(0)
  })

  it.each([
    ['shortly before its deadline', 30_000, 29_900],
    ['after a minute', 600_000, PRIMARY_WAIT_MS],
  ])('is refused %s, and has not started', async (_, deadlineMs, atMs) => {
    const { clock, write } = setUp()
    let refusal: unknown = null
    const written = write({ deadlineMs }).catch((error: unknown) => {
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

  it('leaves when its client does', async () => {
    const { clock, wait, write } = setUp()
    const controller = new AbortController()
    const written = write({ signal: controller.signal })
    await clock.pass(50)
    controller.abort()
    await expect(written).rejects.toThrow()
    expect(wait.waiting).toBe(0)
  })

  it('a read of its session follows the primary that has taken over', async () => {
    const { clock, mesh, attempts, write } = setUp()
    const read = write({
      request: { ...request, access: 'read' },
      hints: { ...NO_HINTS, pinnedTo: 'a' },
    })
    await clock.pass(50)
    Object.assign(mesh, { primary: 'b', isUp: true })
    await clock.pass(20)
    await read
    expect([attempts[0]?.pinnedTo, attempts.at(-1)?.pinnedTo]).toEqual(['a', 'b'])
  })
})
