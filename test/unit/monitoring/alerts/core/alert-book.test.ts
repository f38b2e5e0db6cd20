import { describe, expect, it } from 'vitest'
import { AlertBook } from '../../../../../src/monitoring/alerts/core/alert-book.ts'
import { ALERT_RULE_NAMES, alertRulesOf } from '../../../../../src/monitoring/alerts/core/rules.ts'

const secondMs = 1_000
const minuteMs = 60_000

/** Reports the same value every 10 s. */
function hold(
  book: AlertBook,
  {
    fromMs,
    toMs,
    value,
    subject = '',
  }: {
    readonly fromMs: number
    readonly toMs: number
    readonly value: number | null
    readonly subject?: string
  },
  rule: 'cpu' | 'peerLatency' = 'cpu',
) {
  const effects = []
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 10 * secondMs)
    effects.push(
      ...book
        .handleSignals(nowMs, [{ rule, value, subject }])
        .map((effect) => ({ ...effect, nowMs })),
    )
  return effects
}

describe('AlertBook', () => {
  it('waits for the grace of a signal, unless a later signal has none', () => {
    const book = new AlertBook(alertRulesOf({}))
    const signal = { rule: 'primaries', value: 1 } as const
    expect(book.handleSignals(0, [{ ...signal, graceMs: minuteMs }])).toEqual([])
    expect(book.nextDeadlineMs()).toBe(minuteMs)
    expect(book.handleSignals(secondMs, [signal])).toMatchObject([{ kind: 'fired' }])
  })

  it('fires once the condition has held for its time, and not again', () => {
    const book = new AlertBook(alertRulesOf({}))
    expect(
      hold(book, { fromMs: 0, toMs: 20 * minuteMs, value: 95 }).map(({ kind, nowMs }) => [
        kind,
        nowMs,
      ]),
    ).toEqual([['fired', 5 * minuteMs]])
    expect(book.list(20 * minuteMs)).toMatchObject([
      {
        rule: 'cpu',
        state: 'firing',
        severity: 'critical',
        value: 95,
        threshold: 90,
        sinceMs: 0,
        firedAtMs: 5 * minuteMs,
      },
    ])
  })

  it('is pending before, and dropped when the value falls by the margin', () => {
    const book = new AlertBook(alertRulesOf({}))
    hold(book, { fromMs: 0, toMs: minuteMs, value: 91 })
    expect(book.list(minuteMs)).toMatchObject([{ state: 'pending', firedAtMs: null }])
    expect(book.handleSignals(2 * minuteMs, [{ rule: 'cpu', value: 85 }])).toEqual([])
    expect(book.list(2 * minuteMs)).toEqual([])
    expect(hold(book, { fromMs: 2 * minuteMs, toMs: 6.5 * minuteMs, value: 91 })).toEqual([])
  })

  it('stays pending during a dip within the margin', () => {
    const book = new AlertBook(alertRulesOf({}))
    hold(book, { fromMs: 0, toMs: 2 * minuteMs, value: 95 })
    hold(book, { fromMs: 2 * minuteMs, toMs: 3 * minuteMs, value: 88 })
    expect(hold(book, { fromMs: 3 * minuteMs, toMs: 5 * minuteMs, value: 95 })).toMatchObject([
      { kind: 'fired', nowMs: 5 * minuteMs },
    ])
  })

  it('is resolved after the value has stayed below the margin for a while', () => {
    const book = new AlertBook(alertRulesOf({}))
    hold(book, { fromMs: 0, toMs: 5 * minuteMs, value: 95 })
    hold(book, { fromMs: 5 * minuteMs, toMs: 5.5 * minuteMs, value: 50 })
    expect(book.handleSignals(5.6 * minuteMs, [{ rule: 'cpu', value: 95 }])).toEqual([])
    const effects = hold(book, { fromMs: 6 * minuteMs, toMs: 9 * minuteMs, value: 50 })
    expect(effects).toMatchObject([
      {
        kind: 'resolved',
        nowMs: 7 * minuteMs,
        alert: { state: 'resolved', resolvedAtMs: 7 * minuteMs, value: 50 },
      },
    ])
    expect(book.list(66 * minuteMs)).toHaveLength(1)
    expect(book.list(67 * minuteMs)).toEqual([])
  })

  it('changes nothing while the value is unknown', () => {
    const book = new AlertBook(alertRulesOf({}))
    hold(book, { fromMs: 0, toMs: 4 * minuteMs, value: 95 })
    expect(hold(book, { fromMs: 4 * minuteMs, toMs: 6 * minuteMs, value: null })).toEqual([])
    expect(book.handleSignals(6 * minuteMs, [{ rule: 'cpu', value: 95 }])).toMatchObject([
      { kind: 'fired' },
    ])
  })

  it('fires and resolves alerts about states at once', () => {
    const book = new AlertBook(alertRulesOf({}))
    expect(book.handleSignals(0, [{ rule: 'quorum', value: 0 }])).toEqual([])
    expect(book.handleSignals(0, [{ rule: 'quorum', value: 1, detail: '2 of 5' }])).toMatchObject([
      { kind: 'fired', alert: { detail: '2 of 5' } },
    ])
    expect(book.handleSignals(1, [{ rule: 'quorum', value: 0 }])).toMatchObject([
      { kind: 'resolved' },
    ])
  })

  it('separates subjects, and resolves those that are gone', () => {
    const book = new AlertBook(alertRulesOf({ peerLatency: { forMs: 0 } }))
    const far = { rule: 'peerLatency', subject: 'a', value: 300 } as const
    const near = { rule: 'peerLatency', subject: 'b', value: 100 } as const
    expect(book.handleSignals(0, [far, near])).toMatchObject([
      { kind: 'fired', alert: { subject: 'a' } },
    ])
    expect(book.handleSignals(1, [near])).toMatchObject([
      { kind: 'resolved', alert: { subject: 'a' } },
    ])
    expect(book.handleSignals(1, [near])).toEqual([])
  })

  it('applies configured rules, and ignores disabled ones', () => {
    const book = new AlertBook(
      alertRulesOf({
        cpu: { above: 50, forMs: 0, severity: 'warning' },
        memory: { enabled: false },
      }),
    )
    const signals = [
      { rule: 'cpu', value: 51 },
      { rule: 'memory', value: 100 },
    ] as const
    expect(book.handleSignals(0, signals)).toMatchObject([
      { alert: { rule: 'cpu', severity: 'warning', threshold: 50 } },
    ])
    expect(book.list(0)).toHaveLength(1)
  })

  it('keeps a condition of a drill apart from a real one', () => {
    const book = new AlertBook(alertRulesOf({ cpu: { forMs: 0 } }))
    const simulated = { rule: 'cpu', value: 99, isDrill: true } as const
    expect(book.handleSignals(0, [simulated])).toMatchObject([{ alert: { isDrill: true } }])
    expect(book.handleSignals(1, [simulated, { rule: 'cpu', value: 95 }])).toMatchObject([
      { kind: 'fired', alert: { isDrill: false, value: 95 } },
      { kind: 'resolved', alert: { isDrill: true } },
    ])
  })

  it('limits the number of alerts', () => {
    const book = new AlertBook(alertRulesOf({ peerLatency: { forMs: 0 } }))
    const signals = Array.from({ length: 1_200 }, (_, i) => ({
      rule: 'peerLatency' as const,
      value: 900,
      subject: `peer${i}`,
    }))
    book.handleSignals(0, signals)
    expect(book.list(0)).toHaveLength(1_000)
    book.handleSignals(1, [])
    expect(book.list(1)).toHaveLength(100)
  })
})

describe('the rules', () => {
  it('have the specified defaults', () => {
    const rules = alertRulesOf({})
    expect(
      ALERT_RULE_NAMES.map((name) => [
        name,
        rules[name].above,
        rules[name].forMs / minuteMs,
        rules[name].severity,
      ]),
    ).toEqual([
      ['cpu', 90, 5, 'critical'],
      ['memory', 95, 1, 'critical'],
      ['forwardRate', 50, 10, 'critical'],
      ['peerLatency', 200, 10, 'warning'],
      ['decisionTime', 1, 5, 'warning'],
      ['measurementErrors', 20, 5, 'warning'],
      ['quorum', 0, 0, 'critical'],
      ['partition', 0, 0, 'critical'],
      ['disk', 0, 0, 'critical'],
      ['clock', 2_000, 1, 'warning'],
      ['primaries', 0, 0, 'critical'],
      ['copies', 0, 10, 'warning'],
      ['memberFailed', 0, 1 / 6, 'critical'],
      ['noReadyCopy', 0, 1 / 6, 'critical'],
      ['noPrimary', 0, 1 / 6, 'critical'],
      ['lastCopy', 0, 1 / 6, 'warning'],
      ['noLeader', 0, 1 / 6, 'critical'],
      ['leasesRefused', 0, 1 / 6, 'critical'],
      ['writesRefused', 0, 1 / 6, 'critical'],
      ['voterDown', 0, 5, 'warning'],
      ['memberStopped', 0, 15, 'warning'],
      ['coordinationGroups', 0, 1 / 6, 'critical'],
      ['sharedIdentity', 0, 0, 'critical'],
      ['certificate', 0, 0, 'warning'],
      ['followerStuck', 0, 1, 'critical'],
      ['followerLag', 60_000, 5, 'warning'],
      ['serverDown', 0, 1 / 6, 'critical'],
      ['serverLag', 60_000, 5, 'warning'],
      ['copyAvoided', 0, 1, 'warning'],
      ['transactionInDoubt', 0, 1, 'critical'],
      ['noSuccessor', 0, 1, 'warning'],
      ['takeoverRefused', 0, 1, 'warning'],
      ['unmerged', 0, 0, 'warning'],
      ['archiveBehind', 0, 1, 'warning'],
      ['longLog', 0, 1, 'warning'],
      ['clientWait', 1_000, 0.25, 'warning'],
      ['databasePaused', 0, 5, 'warning'],
    ])
  })
})
