/** Receivers of alerts as options: `slack=https://hooks.slack.com/services/…`. */
import { createHash } from 'node:crypto'
import type { Form } from '../../base/options/forms.ts'

const ALERT_FORMATS = ['json', 'slack', 'alertmanager', 'pagerduty'] as const
export type AlertFormat = (typeof ALERT_FORMATS)[number]

export interface AlertReceiver {
  readonly format: AlertFormat
  /** May hold a user name and password; for PagerDuty, the user name is the routing key. */
  readonly url: string
}

export const ALERT_RECEIVERS_MAX = 8

export const alertReceiver: Form<AlertReceiver> = {
  placeholder: 'format=url',
  allowed: `format=URL with one of the formats ${ALERT_FORMATS.join(', ')}, such as slack=https://hooks.slack.com/services/…; PagerDuty's routing key stands before the host: pagerduty=https://KEY@events.pagerduty.com/v2/enqueue`,
  read: (value) => {
    const [, name = '', url = ''] =
      /^([a-z]+)=(https?:\/\/[^\s]{1,2000})$/.exec(String(value)) ?? []
    const format = ALERT_FORMATS.find((known) => known === name)
    if (format === undefined || !URL.canParse(url)) return null
    return format === 'pagerduty' && new URL(url).username === '' ? null : { format, url }
  },
}

/**
 * Identifies a receiver among the members without revealing its URL, which may hold a secret.
 * Members that post to the same one choose who posts the alerts of the mesh.
 */
export function receiverMark({ format, url }: AlertReceiver): number {
  return createHash('sha256').update(`${format} ${url}`).digest().readUInt32BE(0)
}
