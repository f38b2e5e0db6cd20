/** Summaries of alerts. Each must make sense alone, because a receiver may show nothing else. */
import type { Alert } from './alert-book.ts'
import { ALERT_RULES } from './rules.ts'

/** Says what is wrong, on which node, and what to do; for a resolved alert, what has ended. */
export function summaryOf(alert: Alert): string {
  const text =
    alert.state === 'resolved' ? describeEnd(alert) : `${conditionOf(alert)}. ${remedyOf(alert)}`
  return alert.isDrill ? `Fire drill: ${text}` : text
}

export function remedyOf({ rule, remedy }: Pick<Alert, 'rule' | 'remedy'>): string {
  return remedy ?? ALERT_RULES[rule].remedy
}

/** Says what is wrong, without a full stop. */
export function conditionOf({
  rule,
  subject,
  node,
  value,
  threshold,
  detail,
}: Pick<Alert, 'rule' | 'subject' | 'node' | 'value' | 'threshold' | 'detail'>): string {
  const { title, unit, fired } = ALERT_RULES[rule]
  const more = detail === '' ? '' : `: ${detail}`
  const what = fired?.(subject) ?? `${title}${of(subject || (unit === 'state' ? null : node))}`
  const figures = unit === 'state' ? '' : comparison({ value, threshold }, unit)
  return `${what}${figures}${more}`
}

/** The value may have fallen below the threshold before the alert is resolved. */
function comparison(
  { value, threshold }: Pick<Alert, 'value' | 'threshold'>,
  unit: 'percent' | 'ms',
): string {
  if (figure(value, unit) === figure(threshold, unit)) return ` has reached ${figure(value, unit)}`
  return value > threshold
    ? ` is ${figure(value, unit)}, above ${figure(threshold, unit)}`
    : ` was above ${figure(threshold, unit)} and is ${figure(value, unit)}`
}

function describeEnd({ rule, subject, node, threshold }: Alert): string {
  const { title, unit, resolved } = ALERT_RULES[rule]
  if (resolved !== undefined) return `${resolved(subject)}.`
  return unit === 'state'
    ? `${title}${of(subject)} is over.`
    : `${title}${of(subject || node)} is no longer above ${figure(threshold, unit)}.`
}

function of(name: string | null): string {
  return name === null || name === '' ? '' : ` of ${name}`
}

function figure(value: number, unit: 'percent' | 'ms'): string {
  return `${Number(value.toPrecision(3))}${unit === 'percent' ? ' %' : ' ms'}`
}
