/**
 * Tracks which alerts are pending, firing or resolved.
 *
 * A condition begins with the first value above the threshold and ends with the first value below
 * it by the rule's margin, so that a value near the threshold does not make it flap. A condition
 * that lasts for `forMs` fires. After its end, the alert is resolved once the value has stayed
 * below for a quarter of `forMs`, at most a minute. Unknown values (null) change nothing.
 */
import {
  ALERT_RULES,
  type AlertRuleName,
  type AlertRuleSettings,
  type AlertSeverity,
} from './rules.ts'

export interface Alert {
  readonly rule: AlertRuleName
  /** The watched object, if the rule watches several; else empty. */
  readonly subject: string
  /** Name of the member to look at first; null when the alert is about the mesh as a whole. */
  readonly node: string | null
  /** True when only a fire drill causes the condition. */
  readonly isDrill: boolean
  readonly severity: AlertSeverity
  readonly state: 'pending' | 'firing' | 'resolved'
  /** Latest value; a resolved alert keeps its last one. */
  readonly value: number
  readonly threshold: number
  /** Additional information; may be empty. */
  readonly detail: string
  /** See `Signal.remedy`. */
  readonly remedy?: string | undefined
  readonly sinceMs: number
  readonly firedAtMs: number | null
  readonly resolvedAtMs: number | null
}

/** Measurement of one rule for one watched object. */
export interface Signal {
  readonly rule: AlertRuleName
  /** Value in the rule's unit, or 1 or 0 for a state; null if unknown. */
  readonly value: number | null
  /** The watched object; empty by default. */
  readonly subject?: string
  readonly detail?: string
  /** The next step in this very state, in place of the rule's remedy. */
  readonly remedy?: string
  /** Name of the member to look at first; null by default. */
  readonly node?: string | null
  /** Conditions of a drill are kept apart, so that a drill never hides a real one. */
  readonly isDrill?: boolean
  /** Start of the condition, if it began before the first signal. */
  readonly sinceMs?: number
  /** The condition must last this long to fire, even if its rule asks for less. */
  readonly graceMs?: number
}

export type AlertEffect = { readonly kind: 'fired' | 'resolved'; readonly alert: Alert }

/** Maximum number of conditions over all rules; not reached in a healthy mesh. */
const openMax = 1_000
/** Maximum number of resolved alerts; the oldest are dropped. */
const resolvedMax = 100
const resolvedForMs = 3_600_000
const resolveDelayMsMax = 60_000

interface Open extends Omit<Alert, 'state' | 'resolvedAtMs'> {
  value: number
  threshold: number
  severity: AlertSeverity
  detail: string
  remedy: string | undefined
  node: string | null
  graceMs: number
  firedAtMs: number | null
  /** Time since which the value is below the margin; null while it is not. */
  belowSinceMs: number | null
}

export class AlertBook {
  #rules: Readonly<Record<AlertRuleName, AlertRuleSettings>>
  readonly #open = new Map<string, Open>()
  #resolved: Alert[] = []

  constructor(rules: Readonly<Record<AlertRuleName, AlertRuleSettings>>) {
    this.#rules = rules
  }

  /** Changes open conditions, too. Conditions of a disabled rule end at the next evaluation. */
  changeRules(rules: Readonly<Record<AlertRuleName, AlertRuleSettings>>): void {
    this.#rules = rules
    for (const open of this.#open.values()) {
      open.threshold = rules[open.rule].above
      open.severity = rules[open.rule].severity
    }
  }

  /** Pending and firing alerts and those resolved within the last hour; latest change first. */
  list(nowMs: number): Alert[] {
    this.#forgetOld(nowMs)
    const open = [...this.#open.values()].map(shown)
    return [...open, ...this.#resolved].sort((one, other) => changedAtMs(other) - changedAtMs(one))
  }

  /**
   * Returns when the next alert is due to fire or to be resolved; null if none is. Leaves out
   * deadlines up to `afterMs`: those alerts wait for a value.
   */
  nextDeadlineMs(afterMs = -Infinity): number | null {
    const dueMs = [...this.#open.values()].flatMap((open) => {
      const { rule, firedAtMs, belowSinceMs } = open
      if (firedAtMs === null) return dueAtMs(open, this.#rules[rule])
      return belowSinceMs === null ? [] : belowSinceMs + resolveDelayMs(this.#rules[rule])
    })
    const laterMs = dueMs.filter((atMs) => atMs > afterMs)
    return laterMs.length === 0 ? null : Math.min(...laterMs)
  }

  /**
   * Takes all signals of one evaluation. A condition without a signal is over, because its object
   * is gone. A simulated condition is over when the real one begins.
   */
  handleSignals(nowMs: number, signals: readonly Signal[]): AlertEffect[] {
    const real = signals.filter(({ isDrill }) => isDrill !== true)
    const effects = real.flatMap((signal) => this.#handleSignal(nowMs, signal))
    const simulated = signals.filter(
      (signal) => signal.isDrill === true && !this.#open.has(keyOf({ ...signal, isDrill: false })),
    )
    effects.push(...simulated.flatMap((signal) => this.#handleSignal(nowMs, signal)))
    const present = new Set(
      [...real, ...simulated].filter(({ rule }) => this.#rules[rule].enabled).map(keyOf),
    )
    for (const [key, open] of this.#open)
      if (!present.has(key)) effects.push(...this.#end(nowMs, key, open))
    return effects
  }

  #handleSignal(nowMs: number, signal: Signal): AlertEffect[] {
    const { rule, value, detail = '', node = null } = signal
    const settings = this.#rules[rule]
    if (!settings.enabled || value === null || Number.isNaN(value)) return []
    const key = keyOf(signal)
    const open = this.#open.get(key)
    if (open === undefined)
      return value > settings.above ? this.#begin(nowMs, key, { ...signal, value }) : []
    open.value = value
    open.graceMs = signal.graceMs ?? 0
    if (detail !== '') open.detail = detail
    if (value > settings.above) open.remedy = signal.remedy
    open.node = node ?? open.node
    const isBelow = value <= settings.above * (1 - ALERT_RULES[rule].marginRatio)
    if (!isBelow) {
      open.belowSinceMs = null
      return this.#fireIfDue(nowMs, open, settings)
    }
    if (open.firedAtMs === null) {
      this.#open.delete(key)
      return []
    }
    open.belowSinceMs ??= nowMs
    return nowMs - open.belowSinceMs >= resolveDelayMs(settings)
      ? [this.#resolve(nowMs, key, open)]
      : []
  }

  #end(nowMs: number, key: string, open: Open): AlertEffect[] {
    if (open.firedAtMs !== null) return [this.#resolve(nowMs, key, open)]
    this.#open.delete(key)
    return []
  }

  #begin(nowMs: number, key: string, signal: Signal & { readonly value: number }): AlertEffect[] {
    if (this.#open.size >= openMax) return []
    const { rule, value, subject = '', detail = '', node = null, isDrill = false } = signal
    const { sinceMs = nowMs } = signal
    const settings = this.#rules[rule]
    const open: Open = {
      rule,
      subject,
      value,
      detail,
      remedy: signal.remedy,
      node,
      isDrill,
      severity: settings.severity,
      threshold: settings.above,
      sinceMs,
      graceMs: signal.graceMs ?? 0,
      firedAtMs: null,
      belowSinceMs: null,
    }
    this.#open.set(key, open)
    return this.#fireIfDue(nowMs, open, settings)
  }

  #fireIfDue(nowMs: number, open: Open, settings: AlertRuleSettings): AlertEffect[] {
    if (open.firedAtMs !== null || nowMs < dueAtMs(open, settings)) return []
    open.firedAtMs = nowMs
    return [{ kind: 'fired', alert: shown(open) }]
  }

  #resolve(nowMs: number, key: string, open: Open): AlertEffect {
    this.#open.delete(key)
    const alert: Alert = { ...shown(open), state: 'resolved', resolvedAtMs: nowMs }
    this.#resolved = [...this.#resolved, alert].slice(-resolvedMax)
    return { kind: 'resolved', alert }
  }

  #forgetOld(nowMs: number): void {
    this.#resolved = this.#resolved.filter(
      ({ resolvedAtMs }) => nowMs - (resolvedAtMs ?? nowMs) < resolvedForMs,
    )
  }
}

function dueAtMs({ sinceMs, graceMs }: Open, { forMs }: AlertRuleSettings): number {
  return sinceMs + Math.max(forMs, graceMs)
}

function resolveDelayMs({ forMs }: AlertRuleSettings): number {
  return Math.min(resolveDelayMsMax, forMs / 4)
}

function keyOf({ rule, subject = '', isDrill = false }: Signal): string {
  return `${rule}\n${subject}\n${isDrill}`
}

function shown({ belowSinceMs: _, graceMs: _graceMs, ...alert }: Open): Alert {
  return {
    ...alert,
    state: alert.firedAtMs === null ? 'pending' : 'firing',
    resolvedAtMs: null,
  }
}

function changedAtMs({ resolvedAtMs, firedAtMs, sinceMs }: Alert): number {
  return resolvedAtMs ?? firedAtMs ?? sinceMs
}
