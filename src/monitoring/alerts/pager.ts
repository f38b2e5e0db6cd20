/**
 * Chooses which alerts this node posts to which receivers. All members see the same failure, so one
 * of those that post to a receiver tells it of the mesh: the one that runs longest. When that one
 * is gone, the next takes over and repeats what may have been lost. Fire drills page nobody.
 */
import { ALERT_RULES, type AlertRuleName } from './core/rules.ts'
import { type AlertReceiver, receiverMark } from './receiver-option.ts'
import type { NodeInspection } from '../inspection.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { AlertView } from './views.ts'
import { Webhook } from './webhook.ts'

/** Alertmanager ends alerts that are not repeated. */
const repeatMs = 60_000
/** An alert that fired so shortly before a takeover may not have been posted. */
const handoverMs = 120_000

interface Line {
  readonly format: AlertReceiver['format']
  readonly mark: number
  readonly webhook: Webhook
  /** Whether this node tells the receiver of the mesh; null before the first evaluation. */
  speaksForMesh: boolean | null
  postedAtMs: number
}

export class Pager {
  readonly #inspection: NodeInspection
  readonly #post: typeof fetch | undefined
  #lines: readonly Line[] = []

  constructor(inspection: NodeInspection, post?: typeof fetch) {
    this.#inspection = inspection
    this.#post = post
    this.changeReceivers(inspection.options.alerts.receivers)
  }

  /** Receivers that stay keep their waiting requests. */
  changeReceivers(receivers: readonly AlertReceiver[]): void {
    const known = new Map(this.#lines.map((line) => [line.mark, line]))
    this.#lines = receivers.map(
      (receiver) => known.get(receiverMark(receiver)) ?? this.#lineTo(receiver),
    )
    for (const line of known.values()) if (!this.#lines.includes(line)) line.webhook.stop()
  }

  #lineTo(receiver: AlertReceiver): Line {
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

  /** Call it after each evaluation. `changes`: alerts that have fired or were resolved. */
  handle(changes: readonly AlertView[], firing: readonly AlertView[]): void {
    if (this.#lines.length === 0) return
    const members = this.#inspection.members()
    for (const line of this.#lines) this.#handleLine(line, { members, changes, firing })
  }

  stop(): void {
    for (const { webhook } of this.#lines) webhook.stop()
  }

  #handleLine(
    line: Line,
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
    const speaksForMesh = isSpeaker(members, line.mark)
    const hasTakenOver = speaksForMesh && line.speaksForMesh === false
    line.speaksForMesh = speaksForMesh
    const isOwn = (alert: AlertView): boolean =>
      !alert.isDrill && (speaksForMesh || !isOfMesh(alert))
    const isRepeatDue = line.format === 'alertmanager' && nowMs - line.postedAtMs >= repeatMs
    const repeated = firing.filter(
      (alert) =>
        isRepeatDue ||
        (hasTakenOver &&
          isOfMesh(alert) &&
          clock.wallMs() - (alert.firedAtWallMs ?? 0) <= handoverMs),
    )
    const told = [...new Map([...repeated, ...changes].map((alert) => [keyOf(alert), alert]))]
      .map(([, alert]) => alert)
      .filter(isOwn)
    // Repetitions alone do not queue up behind a receiver that does not answer.
    if (told.length === 0 || (isRepeatDue && changes.length === 0 && line.webhook.waiting > 0))
      return
    line.postedAtMs = nowMs
    line.webhook.send(told)
  }
}

/** Whether the local node runs longest of the members that post to the receiver. */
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

function isOfMesh({ rule }: AlertView): boolean {
  return ALERT_RULES[rule as AlertRuleName].scope === 'mesh'
}

function keyOf({ rule, subject, isDrill }: AlertView): string {
  return `${rule}\n${subject}\n${isDrill}`
}
