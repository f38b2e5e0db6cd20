/** Summaries of alerts. Each must make sense alone, because a receiver may show nothing else. */
import type { Alert } from './alert-book.ts'
import { ALERT_RULES } from './rules.ts'

/** Only alerts about the whole mesh lack a node, and their wording uses none. */
const UNNAMED = '(unknown)'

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
  const spec = ALERT_RULES[rule]
  // Some details are messages of errors, which end with their own full stop.
  const more = detail === '' ? '' : `: ${detail.replace(/\.$/, '')}`
  if (spec.unit === 'state') return `${spec.fired(subject, node ?? UNNAMED)}${more}`
  const figures = comparison({ value, threshold }, spec.unit)
  return `${spec.measure(subject, node ?? UNNAMED)}${figures}${more}`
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
  const spec = ALERT_RULES[rule]
  if (spec.unit === 'state') return `${spec.resolved(subject, node ?? UNNAMED)}.`
  const limit = figure(threshold, spec.unit)
  return `${spec.measure(subject, node ?? UNNAMED)} is no longer above ${limit}.`
}

function figure(value: number, unit: 'percent' | 'ms'): string {
  const rounded = (exact: number): number => Number(exact.toPrecision(3))
  if (unit === 'percent') return `${rounded(value)} %`
  return value < 1_000 ? `${rounded(value)} ms` : `${rounded(value / 1_000)} s`
}
