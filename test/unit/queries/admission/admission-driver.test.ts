import { describe, expect, it } from 'vitest'
import { Admission } from '../../../../src/queries/admission/core/admission.ts'
import type { AdmissionOptions } from '../../../../src/queries/admission/core/options.ts'
import type { Priority } from '../../../../src/base/core/priority.ts'
import { MeshError } from '../../../../src/base/errors.ts'
import { AdmissionDriver, type Ticket } from '../../../../src/queries/admission/admission-driver.ts'
import { turn, VirtualClock } from '../../../support/clock.ts'

function setUp(options: Partial<AdmissionOptions> = {}): {
  clock: VirtualClock
  driver: AdmissionDriver
} {
  const clock = new VirtualClock()
  return { clock, driver: new AdmissionDriver(new Admission({ limitMax: 1, ...options }), clock) }
}

const never = new AbortController().signal

/** Records what became of an attempt to enter. */
function enter(
  driver: AdmissionDriver,
  priority: Priority = 'normal',
  { signal = never, deadlineMs = Infinity } = {},
): { ticket: Ticket | null; error: unknown } {
  const outcome: { ticket: Ticket | null; error: unknown } = { ticket: null, error: null }
  driver.enter(priority, { signal, deadlineMs }).then(
    (ticket) => {
      outcome.ticket = ticket
    },
    (error: unknown) => {
      outcome.error = error
    },
  )
  return outcome
}

describe('AdmissionDriver', () => {
  it('returns a ticket while a slot is free, and null otherwise', () => {
    const { driver, clock } = setUp()
    const ticket = driver.tryEnter('normal')
    expect(ticket).not.toBeNull()
    expect(driver.tryEnter('critical')).toBeNull()
    expect(driver.waitingTotal).toBe(0)
    ticket?.finish('completed', 1)
    expect(driver.running).toBe(0)
    expect(driver.tryEnter('low')).not.toBeNull()
    expect(clock.pending).toBe(0)
  })

  it('admits the next query once when a ticket is finished', async () => {
    const { driver } = setUp()
    const first = driver.tryEnter('normal')
    const second = enter(driver)
    const third = enter(driver)
    await turn()
    expect(second.ticket).toBeNull()
    first?.finish('completed', 1)
    first?.finish('completed', 1)
    await turn()
    expect(second.ticket).not.toBeNull()
    expect(third.ticket).toBeNull()
    expect(driver.running).toBe(1)
  })

  it('refuses with a retryable ERR_OVERLOADED', async () => {
    const { driver } = setUp({ waitingMax: 1 })
    driver.tryEnter('normal')
    const low = enter(driver, 'low')
    const alsoLow = enter(driver, 'low')
    const high = enter(driver, 'high')
    await turn()
    expect(alsoLow.error).toMatchObject({
      code: 'ERR_OVERLOADED',
      details: { started: 'no', retryable: true, reason: 'queue-full', priority: 'low' },
    })
    expect(low.error).toMatchObject({
      code: 'ERR_OVERLOADED',
      details: { started: 'no', reason: 'displaced' },
    })
    expect(high.error).toBeNull()
    expect(driver.waiting.high).toBe(1)
  })

  it('ends waits at their deadline, with a single timer', async () => {
    const { driver, clock } = setUp()
    const first = driver.tryEnter('normal')
    const early = enter(driver, 'normal', { deadlineMs: 100 })
    const late = enter(driver, 'normal', { deadlineMs: 300 })
    expect(clock.pending).toBe(1)
    clock.advance(100)
    await turn()
    expect(early.error).toMatchObject({ code: 'ERR_QUERY_TIMEOUT', details: { started: 'no' } })
    expect(late.error).toBeNull()
    first?.finish('completed', 100)
    await turn()
    expect(late.ticket).not.toBeNull()
    expect(clock.pending).toBe(0)
  })

  it('does not start a query after its deadline', async () => {
    const { driver, clock } = setUp()
    clock.advance(10)
    const late = enter(driver, 'critical', { deadlineMs: 10 })
    await turn()
    expect(late.error).toMatchObject({ code: 'ERR_QUERY_TIMEOUT' })
    expect(driver.running).toBe(0)
  })

  it('ends the wait of an aborted query, and admits the next', async () => {
    const { driver } = setUp()
    const first = driver.tryEnter('normal')
    const controller = new AbortController()
    const reason = new MeshError('ERR_QUERY_CANCELLED', 'gone')
    const aborted = enter(driver, 'high', { signal: controller.signal })
    const next = enter(driver)
    controller.abort(reason)
    first?.finish('completed', 1)
    await turn()
    expect(aborted.error).toBe(reason)
    expect(next.ticket).not.toBeNull()
    const tooLate = enter(driver, 'high', { signal: controller.signal })
    await turn()
    expect(tooLate.error).toBe(reason)
    expect(driver.waitingTotal).toBe(0)
  })

  it('keeps the ticket of a query that is aborted after its admission', async () => {
    const { driver } = setUp()
    const first = driver.tryEnter('normal')
    const controller = new AbortController()
    const waiting = enter(driver, 'normal', { signal: controller.signal })
    first?.finish('completed', 1)
    controller.abort(new MeshError('ERR_QUERY_CANCELLED', 'gone'))
    await turn()
    expect(driver.running).toBe(1)
    waiting.ticket?.finish('cancelled', 1)
    expect(driver.running).toBe(0)
  })

  it('refuses waiting and new queries when it is closed', async () => {
    const { driver, clock } = setUp()
    const first = driver.tryEnter('normal')
    const waiting = enter(driver, 'normal', { deadlineMs: 100 })
    const reason = new MeshError('ERR_DRAINING', 'stopping')
    driver.close(reason)
    const later = enter(driver)
    await turn()
    expect(waiting.error).toBe(reason)
    expect(later.error).toBe(reason)
    expect(driver.tryEnter('critical')).toBeNull()
    first?.finish('completed', 1)
    expect(driver.running).toBe(0)
    expect(clock.pending).toBe(0)
  })
})

it('runs the queries of a database one by one while another holds every slot', async () => {
  const { driver } = setUp({ limitMin: 1, limitInitial: 1, limitMax: 2 })
  const at = (database: string) =>
    driver.enter('normal', { signal: never, deadlineMs: Infinity }, database)
  const stuck = await at('a')
  const first = await at('b')
  const [second, beyondMax] = [at('b'), at('c')]
  expect(driver.waitingTotal).toBe(2)
  first.finish('completed', 1)
  await second
  expect([driver.running, driver.admitted, driver.waitingTotal]).toEqual([1, 1, 1])
  stuck.finish('completed', 1)
  await beyondMax
})
