import { describe, expect, it } from 'vitest'
import { SharedQuestion } from '../../../../src/base/time/shared-question.ts'
import { settle, VirtualClock } from '../../../support/clock.ts'

function setUp() {
  const clock = new VirtualClock()
  const asked: Array<PromiseWithResolvers<string | null>> = []
  const question = new SharedQuestion({
    clock,
    timeoutMs: 1_000,
    ask: () => {
      const answer = Promise.withResolvers<string | null>()
      asked.push(answer)
      return answer.promise
    },
  })
  return { clock, asked, question }
}

describe('a shared question', () => {
  it('gives later callers the next answer, never that of the pending question', async () => {
    const { asked, question } = setUp()
    const answers = Promise.all([question.ask(), question.ask(), question.ask()])
    asked[0]?.resolve('old')
    await settle()
    asked[1]?.resolve('new')
    expect(await answers).toEqual(['old', 'new', 'new'])
    expect(asked).toHaveLength(2)
  })

  it('is asked once for all callers that come before its deferred start', async () => {
    const turns: Array<() => void> = []
    let asked = 0
    const question = new SharedQuestion({
      clock: new VirtualClock(),
      timeoutMs: 1_000,
      defer: (ask) => turns.push(ask),
      ask: () => Promise.resolve(++asked),
    })
    const early = [question.ask(), question.ask()]
    turns.shift()?.()
    const late = question.ask()
    await settle()
    turns.shift()?.()
    expect(await Promise.all([...early, late])).toEqual([1, 1, 2])
  })

  it('lets nobody wait behind an overdue question, and recovers when that ends', async () => {
    const { clock, asked, question } = setUp()
    const answers = Promise.all([question.ask(), question.ask()])
    clock.advance(1_000)
    expect([...(await answers), await question.ask()]).toEqual([null, null, null])
    asked[0]?.resolve('late')
    await settle()
    const next = question.ask()
    asked[1]?.resolve('new')
    expect(await next).toBe('new')
  })
})
