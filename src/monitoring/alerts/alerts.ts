/**
 * Connects the alert rules to a node: evaluates the signals every ten seconds and reports changes
 * to the log, the receivers and subscribers.
 */
import { type Alert, AlertBook, type AlertEffect } from './core/alert-book.ts'
import { remedyOf, summaryOf } from './core/alert-text.ts'
import { ALERT_RULES, alertRulesOf } from './core/rules.ts'
import { receiverMark } from './receiver-option.ts'
import type { MonitoringOptions } from '../options.ts'
import { EventStream } from '../events/event-stream.ts'
import type { NodeInspection } from '../inspection.ts'
import { type Timer, wallOf } from '../../base/time/clock.ts'
import type { AlertView } from './views.ts'
import { AlertSignals, type SignalSources } from './signals.ts'
import type { IncidentStore } from './incidents-file.ts'
import { Pager } from './pager.ts'

const intervalMs = 10_000
/** Interval while an alert fires, so that its end is reported soon. */
const firingIntervalMs = 5_000
/** One evaluation covers all events of a burst. */
const burstMs = 100
/** Delay after a suspicion, so that one evaluation also covers a verdict that follows at once. */
const suspicionMs = 300
/** While events keep coming, evaluations take this share of the time, with a bounded pause. */
const busyShare = 0.002
const pauseMsMax = 3_000

export class Alerts implements AlertsSource {
  readonly #inspection: NodeInspection
  readonly #book: AlertBook
  readonly #signals: AlertSignals
  readonly #pager: Pager
  readonly #changes = new EventStream<AlertView>()
  readonly #unobserve: () => void
  readonly #unlisten: () => void
  #timer: Timer | null = null
  #dueMs = 0
  #pausedUntilMs = -Infinity

  /** Starts evaluating at once. */
  constructor(sources: SignalSources, incidents?: IncidentStore) {
    const { inspection } = sources
    this.#inspection = inspection
    this.#book = new AlertBook(alertRulesOf(inspection.options.alerts.rules))
    this.#signals = new AlertSignals(sources)
    this.#pager = new Pager(inspection, undefined, incidents)
    this.#unobserve = inspection.observe(this.#signals)
    // Evaluate events of the mesh at once, without waiting for the next interval.
    this.#unlisten = inspection.observe({
      handleEvent: (event) => {
        // Application nodes come and go all day, and each evaluation reads every member.
        if ('isApplication' in event) return
        const { type } = event
        if (type.startsWith('quorum-') || type.startsWith('partition-')) this.#evaluate()
        else if (type === 'member-suspected') this.#arm(suspicionMs)
        else if (type.startsWith('member-')) this.#arm(burstMs)
      },
    })
    inspection.onReload(['alerts.rules', 'alerts.webhook', 'alerts.receivers'], ({ alerts }) => ({
      apply: () => {
        this.#change(alerts)
      },
    }))
    this.#arm(intervalMs)
  }

  #change({ rules, receivers }: MonitoringOptions['alerts']): void {
    this.#book.changeRules(alertRulesOf(rules))
    this.#pager.changeReceivers(receivers)
    this.#inspection.announceAlertReceivers(receivers.map(receiverMark))
    this.#evaluate()
  }

  list(): AlertView[] {
    return this.#book.list(this.#inspection.clock.nowMs()).map((alert) => this.#view(alert))
  }

  changes(signal: AbortSignal): AsyncIterableIterator<AlertView> {
    return this.#changes.subscribe([], signal)
  }

  async stop(): Promise<void> {
    this.#timer?.cancel()
    this.#unobserve()
    this.#unlisten()
    this.#changes.end()
    await this.#pager.stop()
  }

  /** Evaluates after the delay, unless that happens earlier anyway. */
  #arm(delayMs: number): void {
    const { clock } = this.#inspection
    const dueMs = Math.max(clock.nowMs() + delayMs, this.#pausedUntilMs)
    if (this.#timer !== null && this.#dueMs <= dueMs) return
    this.#timer?.cancel()
    this.#dueMs = dueMs
    this.#timer = clock.setTimer(dueMs - clock.nowMs(), () => {
      this.#timer = null
      const evaluatedMs = clock.nowMs()
      this.#evaluate()
      const nowMs = clock.nowMs()
      this.#pausedUntilMs = nowMs + Math.min(pauseMsMax, (nowMs - evaluatedMs) / busyShare)
      const pendingMs = (this.#book.nextDeadlineMs(evaluatedMs) ?? Infinity) - nowMs
      const isFiring = this.#book.list(nowMs).some(({ state }) => state === 'firing')
      this.#arm(Math.min(isFiring ? firingIntervalMs : intervalMs, Math.max(burstMs, pendingMs)))
    })
  }

  #evaluate(): void {
    // A draining node loses contact with its peers, which must not raise alerts.
    if (this.#inspection.isDraining()) return
    const nowMs = this.#inspection.clock.nowMs()
    const changes = this.#book
      .handleSignals(nowMs, this.#signals.read())
      .map((effect) => this.#report(effect))
    const open = this.list().filter(({ state }) => state !== 'resolved')
    this.#pager.handle(changes, open)
  }

  #report({ kind, alert }: AlertEffect): AlertView {
    const view = this.#view(alert)
    const { log } = this.#inspection
    const nextStep = remedyOf(alert)
    const level =
      kind === 'resolved' || alert.isDrill
        ? 'info'
        : alert.severity === 'critical'
          ? 'error'
          : 'warn'
    log[level](
      { alert: view, ...(kind === 'resolved' ? {} : { nextStep }) },
      `alert ${kind}: ${view.summary}`,
    )
    this.#changes.publish(view)
    return view
  }

  #view(alert: Alert): AlertView {
    const { rule, severity, subject, node, isDrill, state, value, threshold } = alert
    const { sinceMs, firedAtMs, resolvedAtMs } = alert
    const { unit } = ALERT_RULES[rule]
    const { clock } = this.#inspection
    const isState = unit === 'state'
    return {
      rule,
      severity,
      subject,
      node,
      isDrill,
      state,
      value: isState ? null : value,
      threshold: isState ? null : threshold,
      unit: isState ? '' : unit,
      summary: summaryOf(alert),
      sinceWallMs: wallOf(clock, sinceMs),
      firedAtWallMs: firedAtMs === null ? null : wallOf(clock, firedAtMs),
      resolvedAtWallMs: resolvedAtMs === null ? null : wallOf(clock, resolvedAtMs),
    }
  }
}

export interface AlertsSource {
  /** Returns pending and firing alerts, and those resolved within the last hour. */
  list(): AlertView[]
  /** Yields each alert that fires or is resolved, until the signal aborts. */
  changes(signal: AbortSignal): AsyncIterableIterator<AlertView>
}
