/**
 * Chooses which alerts this node posts to which receivers. All members see the same failure, so
 * only one posts the mesh-wide alerts to each receiver: the longest-running member that has this
 * receiver. When it is gone, the next takes over and repeats alerts that may have been lost. Fire
 * drills page nobody.
 */
import { isOfMesh } from './formats.ts'
import { type AlertReceiver, receiverMark } from './receiver-option.ts'
import type { NodeInspection } from '../inspection.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { AlertView } from './views.ts'
import { Webhook } from './webhook.ts'

/** Interval for repeating firing alerts to Alertmanager, which would otherwise end them. */
const repeatMs = 60_000
/** An alert that fired within this time before a takeover may not have been posted. */
const handoverMs = 120_000

interface Channel {
  readonly format: AlertReceiver['format']
  readonly mark: number
  readonly webhook: Webhook
  /** Whether this node posts the mesh-wide alerts; null before the first evaluation. */
  speaksForMesh: boolean | null
  postedAtMs: number
}

export class Pager {
  readonly #inspection: NodeInspection
  readonly #post: typeof fetch | undefined
  #channels: readonly Channel[] = []

  constructor(inspection: NodeInspection, post?: typeof fetch) {
    this.#inspection = inspection
    this.#post = post
    this.changeReceivers(inspection.options.alerts.receivers)
  }

  /** Receivers that stay keep their waiting requests. */
  changeReceivers(receivers: readonly AlertReceiver[]): void {
    const known = new Map(this.#channels.map((channel) => [channel.mark, channel]))
    this.#channels = receivers.map(
      (receiver) => known.get(receiverMark(receiver)) ?? this.#channelTo(receiver),
    )
    for (const channel of known.values())
      if (!this.#channels.includes(channel)) channel.webhook.stop()
  }

  #channelTo(receiver: AlertReceiver): Channel {
    const { peerId, name, clock, log, options } = this.#inspection
    const post = this.#post
    return {
      format: receiver.format,
      mark: receiverMark(receiver),
      webhook: new Webhook({
        receiver,
        node: { peerId, name },
        cluster: options.cluster,
        clock,
        log,
        ...(post === undefined ? {} : { post }),
      }),
      speaksForMesh: null,
      postedAtMs: 0,
    }
  }

  /** Posts the outcome of one evaluation. `changes` are the alerts that fired or were resolved. */
  handle(changes: readonly AlertView[], firing: readonly AlertView[]): void {
    if (this.#channels.length === 0) return
    const members = this.#inspection.members()
    for (const channel of this.#channels) this.#handleChannel(channel, { members, changes, firing })
  }

  stop(): void {
    for (const { webhook } of this.#channels) webhook.stop()
  }

  #handleChannel(
    channel: Channel,
    {
      members,
      changes,
      firing,
    }: {
      readonly members: readonly MemberView[]
      readonly changes: readonly AlertView[]
      readonly firing: readonly AlertView[]
    },
  ): void {
    const { clock } = this.#inspection
    const nowMs = clock.nowMs()
    const speaksForMesh = isSpeaker(members, channel.mark)
    const hasTakenOver = speaksForMesh && channel.speaksForMesh === false
    channel.speaksForMesh = speaksForMesh
    const isOwn = (alert: AlertView): boolean =>
      !alert.isDrill && (speaksForMesh || !isOfMesh(alert))
    const isRepeatDue = channel.format === 'alertmanager' && nowMs - channel.postedAtMs >= repeatMs
    const repeated = firing.filter(
      (alert) =>
        isRepeatDue ||
        (hasTakenOver &&
          isOfMesh(alert) &&
          clock.wallMs() - (alert.firedAtWallMs ?? 0) <= handoverMs),
    )
    const due = [...new Map([...repeated, ...changes].map((alert) => [keyOf(alert), alert]))]
      .map(([, alert]) => alert)
      .filter(isOwn)
    // Repetitions alone do not queue up behind a receiver that does not answer.
    if (due.length === 0 || (isRepeatDue && changes.length === 0 && channel.webhook.waiting > 0))
      return
    channel.postedAtMs = nowMs
    channel.webhook.send(due)
  }
}

/** Whether the local node is the longest-running member that posts to the receiver. */
function isSpeaker(members: readonly MemberView[], mark: number): boolean {
  const local = members.find((member) => member.local)
  if (local === undefined) return true
  return members.every(
    ({ local: isLocal, state, denied, record }) =>
      isLocal ||
      denied ||
      (state !== 'alive' && state !== 'suspect') ||
      record.alertReceivers?.includes(mark) !== true ||
      isOlder(local.record, record),
  )
}

/** An incarnation begins at the time of a node's start. */
function isOlder(one: MemberView['record'], other: MemberView['record']): boolean {
  return one.incarnation === other.incarnation
    ? one.peerId < other.peerId
    : one.incarnation < other.incarnation
}

function keyOf({ rule, subject, isDrill }: AlertView): string {
  return `${rule}\n${subject}\n${isDrill}`
}
