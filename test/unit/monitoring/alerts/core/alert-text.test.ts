import { expect, it } from 'vitest'
import type { Alert } from '../../../../../src/monitoring/alerts/core/alert-book.ts'
import { conditionOf, summaryOf } from '../../../../../src/monitoring/alerts/core/alert-text.ts'
import {
  ALERT_RULE_NAMES,
  ALERT_RULES,
  type AlertRuleName,
} from '../../../../../src/monitoring/alerts/core/rules.ts'

/** The subjects of the rules that watch something other than a database. */
const SUBJECTS: Partial<Record<AlertRuleName, string>> = {
  peerLatency: 'two',
  memberFailed: 'two',
  memberStopped: 'two',
  voterDown: 'two',
  sharedIdentity: 'two',
  certificate: '/etc/cert.pem',
  serverDown: 'shop at pg2:5432',
  serverLag: 'shop at pg2:5432',
  copyAvoided: 'shop at pg2:5432',
}

function alertOf(rule: AlertRuleName, changes: Partial<Alert> = {}): Alert {
  const { above, severity } = ALERT_RULES[rule]
  return {
    rule,
    subject: SUBJECTS[rule] ?? 'shop',
    node: 'one',
    isDrill: false,
    severity,
    state: 'firing',
    value: above * 1.05,
    threshold: above,
    detail: '',
    sinceMs: 0,
    firedAtMs: 0,
    resolvedAtMs: null,
    ...changes,
  }
}

it('words every alert, and its end, as a sentence', async () => {
  const alerts = [
    ...ALERT_RULE_NAMES.map((rule) => alertOf(rule)),
    alertOf('disk', { subject: '' }),
  ]
  const texts = alerts.map(
    (alert) =>
      `${alert.rule}\n${summaryOf(alert)}\n${summaryOf({ ...alert, state: 'resolved' })}\n`,
  )
  await expect(texts.join('\n')).toMatchFileSnapshot('alert-texts.txt')
})

it('drops the full stop of a detail, because the summary adds one', () => {
  expect(conditionOf(alertOf('disk', { subject: '', detail: 'No room.' }))).toBe(
    'Node one cannot write its history: No room',
  )
})
