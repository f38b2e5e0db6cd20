/**
 * Builds the HTTP requests that report alerts to a receiver. Names and details are users' text:
 * JSON quotes them, and Slack's markup is escaped. Keys and labels are the same from every node, so
 * that receivers merge the reports of several nodes.
 */
import { createHash } from 'node:crypto'
import { ALERT_RULES, type AlertRuleName } from './core/rules.ts'
import type { AlertReceiver } from './receiver-option.ts'
import type { AlertView } from './views.ts'

export interface PostedAlert extends AlertView {
  /** Key of its incident at PagerDuty. It outlives a change of the node's name or cluster. */
  readonly dedupKey?: string
}

export interface Notice {
  /** Identifies the notice; retries reuse it. */
  readonly id: string
  /** At least one; only one for receivers that do not take several. */
  readonly alerts: readonly PostedAlert[]
  readonly node: { readonly peerId: string; readonly name: string }
  /** Label of the cluster, which tells two meshes apart. */
  readonly cluster: string
  readonly atWallMs: number
}

export interface AlertRequest {
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

/** Alertmanager ends an alert that is not repeated within this time. */
const ALERTMANAGER_LIFE_MS = 240_000

/** Maximum lengths that PagerDuty accepts. */
const pagerDutyMax = { key: 255, summary: 1_024 }
/** Slack asks clients to split longer messages. */
const slackCharactersMax = 4_000

/** Returns the alerts of one request that takes `alert` after `alerts`; null if none can. */
export function joined(
  { format }: AlertReceiver,
  cluster: string,
  alerts: readonly PostedAlert[],
  alert: PostedAlert,
): PostedAlert[] | null {
  // Alertmanager keeps only the latest state of an alert.
  if (format === 'alertmanager')
    return [
      ...alerts.filter(({ rule, subject }) => rule !== alert.rule || subject !== alert.subject),
      alert,
    ]
  const all = [...alerts, alert]
  return format === 'slack' && slackText(all, cluster).length <= slackCharactersMax ? all : null
}

export function isOfMesh({ rule }: AlertView): boolean {
  return ALERT_RULES[rule as AlertRuleName].scope === 'mesh'
}

export function requestOf({ format, url }: AlertReceiver, notice: Notice): AlertRequest {
  const address = new URL(url)
  const { username, password } = address
  address.username = ''
  address.password = ''
  const headers = { 'content-type': 'application/json', 'user-agent': 'reedbase-mesh' }
  if (format === 'pagerduty')
    return {
      url: address.href,
      headers,
      body: JSON.stringify(pagerDutyEvent(decodeURIComponent(username), notice)),
    }
  if (format === 'alertmanager' && !address.pathname.endsWith('/api/v2/alerts'))
    address.pathname = `${address.pathname.replace(/\/$/, '')}/api/v2/alerts`
  const credentials = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`
  return {
    url: address.href,
    headers:
      credentials === ':'
        ? headers
        : { ...headers, authorization: `Basic ${Buffer.from(credentials).toString('base64')}` },
    body: JSON.stringify(
      format === 'slack'
        ? slackMessage(notice)
        : format === 'alertmanager'
          ? notice.alerts.map((alert) => alertmanagerAlert(alert, notice))
          : { version: 1, id: notice.id, node: notice.node, alert: notice.alerts[0] },
    ),
  }
}

function slackMessage({ alerts, cluster }: Notice): object {
  return { text: slackText(alerts, cluster), mrkdwn: false }
}

function slackText(alerts: readonly AlertView[], cluster: string): string {
  return alerts.map((alert) => slackLine(alert, cluster)).join('\n')
}

/** Shortens only an alert that fills a message by itself. */
function slackLine({ state, severity, summary }: AlertView, cluster: string): string {
  const line = `[${state === 'resolved' ? 'resolved' : severity}] ${cluster}: ${summary}`
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
  if (line.length <= slackCharactersMax) return line
  return `${line.slice(0, slackCharactersMax - 1).replace(/&\w*$/, '')}…`.toWellFormed()
}

function pagerDutyEvent(routingKey: string, { alerts, node, cluster }: Notice): object {
  const [first] = alerts
  if (first === undefined) throw new RangeError('a notice without an alert')
  const { dedupKey = dedupKeyOf(first, { node, cluster }), ...alert } = first
  const { rule, severity, subject, state, summary, sinceWallMs } = alert
  return {
    routing_key: routingKey,
    event_action: state === 'resolved' ? 'resolve' : 'trigger',
    dedup_key: dedupKey,
    client: 'ReedbaseMesh',
    payload: {
      summary: summary.slice(0, pagerDutyMax.summary).toWellFormed(),
      source: alert.node ?? cluster,
      severity,
      timestamp: new Date(sinceWallMs).toISOString(),
      component: subject === '' ? (alert.node ?? cluster) : subject,
      group: cluster,
      class: rule,
      custom_details: alert,
    },
  }
}

export function dedupKeyOf(alert: AlertView, origin: Pick<Notice, 'node' | 'cluster'>): string {
  const key = Object.values(identityOf(alert, origin)).join('/')
  return key.length <= pagerDutyMax.key ? key : createHash('sha256').update(key).digest('hex')
}

function alertmanagerAlert(alert: AlertView, { node, cluster, atWallMs }: Notice): object {
  const { rule, severity, state, summary, sinceWallMs, resolvedAtWallMs } = alert
  const endsWallMs =
    state === 'resolved' ? (resolvedAtWallMs ?? atWallMs) : atWallMs + ALERTMANAGER_LIFE_MS
  return {
    labels: {
      alertname: `Reedbase${rule.charAt(0).toUpperCase()}${rule.slice(1)}`,
      severity,
      ...identityOf(alert, { node, cluster }),
    },
    annotations: {
      summary: summary.toWellFormed(),
      ...(alert.node === null ? {} : { node: alert.node }),
    },
    startsAt: new Date(sinceWallMs).toISOString(),
    endsAt: new Date(endsWallMs).toISOString(),
  }
}

/**
 * Returns the labels that identify an alert from its start to its end. They name the reporting node
 * only for rules that each node checks for itself.
 */
function identityOf(
  alert: AlertView,
  { node, cluster }: Pick<Notice, 'node' | 'cluster'>,
): Record<string, string> {
  const { rule, subject } = alert
  const identity = {
    cluster,
    rule,
    subject,
    instance: isOfMesh(alert) ? '' : node.name,
  }
  return Object.fromEntries(
    Object.entries(identity)
      .filter(([, value]) => value !== '')
      .map(([name, value]) => [name, value.toWellFormed()]),
  )
}
