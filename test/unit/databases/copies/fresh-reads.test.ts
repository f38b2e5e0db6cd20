import { describe, expect, it } from 'vitest'
import { FreshReads } from '../../../../src/databases/copies/fresh-reads.ts'
import { LocalCopy } from '../../../../src/databases/local/local-copy.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { NO_OUTAGE } from '../../../support/databases.ts'
import { fakeEngine } from '../../../support/fake-engine.ts'

const [LOCAL, WRITTEN] = ['7/1/0/20', '7/1/0/50']
const never = new Promise<never>(() => undefined)

/** Returns what a read at another replica must see, or "waits". */
async function requiredBy(
  isInDoubt: boolean,
  local: Promise<string>,
  written: Promise<string | null>,
) {
  const clock = new VirtualClock()
  const engine = fakeEngine({ kind: 'postgres', role: 'replica', currentPosition: () => local })
  const [own, other] = [new LocalCopy(engine), { isPrimary: false, hasPositions: true }]
  const reads = new FreshReads({
    ...{ clock, self: { peerId: 'self' }, local: () => own, isPrimaryUp: () => true },
    outage: NO_OUTAGE,
    primary: () => ({ system: '7', timeline: 1 }) as never,
    askCommitted: (finish) => void written.then(finish),
    askWritten: () => written,
    copies: { isReplicated: true, listed: [], copyAt: () => other as never },
  })
  reads.isLocalInDoubt = () => isInDoubt
  const required = reads.requiredAt('other', 'node')
  await clock.pass(10)
  return await Promise.race([required, Promise.resolve('waits')])
}

describe('a read that leaves the local replica', () => {
  it('must see what that replica has shown, and no more', async () => {
    expect(await requiredBy(false, Promise.resolve(LOCAL), Promise.resolve(WRITTEN))).toBe(LOCAL)
  })

  it("takes the primary's position instead of waiting for a sick replica", async () => {
    expect(await requiredBy(false, never, Promise.resolve(WRITTEN))).toBe('waits')
    expect(await requiredBy(true, never, Promise.resolve(WRITTEN))).toBe(WRITTEN)
  })

  it('does not depend on the primary while the sick replica answers', async () => {
    for (const written of [never, Promise.resolve(null)])
      expect(await requiredBy(true, Promise.resolve(LOCAL), written)).toBe(LOCAL)
  })

  it('waits while neither can tell', async () => {
    expect(await requiredBy(true, never, Promise.resolve(null))).toBe('waits')
  })
})

describe('reads that leave the local replica for a near one', () => {
  function open() {
    const clock = new VirtualClock()
    const questions: Array<(position: string) => void> = []
    const currentPosition = () => new Promise<string>((resolve) => questions.push(resolve))
    const own = new LocalCopy(fakeEngine({ kind: 'postgres', role: 'replica', currentPosition }))
    const reaches = (position: string) => Promise.resolve(position === LOCAL)
    const other = { isPrimary: false, hasPositions: true, roundTripMs: 0.3, reaches }
    const reads = new FreshReads({
      ...{ clock, self: { peerId: 'self' }, local: () => own, isPrimaryUp: () => true },
      outage: NO_OUTAGE,
      primary: () => ({ system: '7', timeline: 1 }) as never,
      askCommitted: (finish) => finish(null),
      copies: { isReplicated: true, listed: [], copyAt: () => other as never },
    })
    const demand = reads.gate.standing({
      peerId: 'other',
      level: 'node',
      maxStalenessMs: null,
      after: '',
    })
    const read = () => new Promise((resolve) => reads.whenReached(demand, resolve))
    return { clock, questions, read }
  }

  it('share a check, but never one that began before they arrived', async () => {
    const { clock, questions, read } = open()
    const [first, ...later] = Array.from({ length: 10 }, read)
    await clock.pass(1)
    questions[0]?.(LOCAL)
    expect(await first).toBe(LOCAL)
    await clock.pass(1)
    // The local replica has got a commit meanwhile, which the other one lacks.
    questions[1]?.(WRITTEN)
    expect(new Set(await Promise.all(later))).toEqual(new Set([null]))
    expect(questions).toHaveLength(2)
  })
})
