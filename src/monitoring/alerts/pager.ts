/**
 * Chooses which alerts this node posts to which receivers. All members see the same failure, so
 * only one posts the mesh-wide alerts to each receiver: the longest-running member that has this
 * receiver. When it is gone, the next takes over and repeats alerts that may have been lost. Fire
 * drills page nobody.
 */
import { dedupKeyOf, isOfMesh, type PostedAlert } from './formats.ts'
import type { IncidentStore } from './incidents-file.ts'
import { HANDOVER_MS, Incidents } from './incidents.ts'
import { type AlertReceiver, receiverMark } from './receiver-option.ts'
import type { NodeInspection } from '../inspection.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { AlertView } from './views.ts'
import { Webhook } from './webhook.ts'

/** Interval for repeating firing alerts to Alertmanager, which would otherwise end them. */
const repeatMs = 60_000

interface Channel {
  readonly format: AlertReceiver['format']
  readonly mark: number
  readonly webhook: Webhook
  /** Whether this node posts the mesh-wide alerts; null before the first evaluation. */
  speaksForMesh: boolean | null
  /** Time at which all firing alerts were last sent to Alertmanager. */
  repeatedAtMs: number
  /** Null for receivers other than PagerDuty. */
  readonly incidents: Incidents | null
}

/** Outcome of one evaluation, without fire drills. */
interface Evaluation {
  readonly members: readonly MemberView[]
  readonly changes: readonly AlertView[]
  readonly open: readonly AlertView[]
}

export class Pager {
  readonly #inspection: NodeInspection
  readonly #post: typeof fetch | undefined
  readonly #store: IncidentStore | undefined
  #saved = Promise.resolve()
  #channels: readonly Channel[] = []

  constructor(inspection: NodeInspection, post?: typeof fetch, store?: IncidentStore) {
    this.#inspection = inspection
    this.#post = post
    this.#store = store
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
    const mark = receiverMark(receiver)
    const incidents =
      receiver.format === 'pagerduty'
        ? new Incidents(clock.nowMs(), this.#store?.restored[mark] ?? [], () => this.#save())
        : null
    return {
      format: receiver.format,
      mark,
      webhook: new Webhook({
        receiver,
        node: { peerId, name },
        cluster: options.cluster,
        clock,
        log,
        post: this.#post,
        onSettled: (alert, isAnswered) => incidents?.handleSettled(alert, isAnswered),
      }),
      speaksForMesh: null,
      repeatedAtMs: -Infinity,
      incidents,
    }
  }

  /**
   * Posts the outcome of one evaluation. `changes` are the alerts that fired or were resolved, and
   * `open` are those that are pending or firing.
   */
  handle(changes: readonly AlertView[], open: readonly AlertView[]): void {
    if (this.#channels.length === 0) return
    const evaluation = {
      members: this.#inspection.members(),
      changes: changes.filter(({ isDrill }) => !isDrill),
      open: open.filter(({ isDrill }) => !isDrill),
    }
    for (const channel of this.#channels) this.#handleChannel(channel, evaluation)
  }

  /** Resolves when the open incidents are stored. */
  async stop(): Promise<void> {
    for (const { webhook } of this.#channels) webhook.stop()
    await this.#saved
  }

  #handleChannel(channel: Channel, evaluation: Evaluation): void {
    const { members, changes, open } = evaluation
    const { clock } = this.#inspection
    const speaksForMesh = isSpeaker(members, channel.mark)
    const hasTakenOver = speaksForMesh && channel.speaksForMesh === false
    channel.speaksForMesh = speaksForMesh
    const isRepeatDue =
      channel.format === 'alertmanager' &&
      (hasTakenOver || clock.nowMs() - channel.repeatedAtMs >= repeatMs)
    if (isRepeatDue) channel.repeatedAtMs = clock.nowMs()
    const mayBeLost = (alert: AlertView): boolean =>
      hasTakenOver && isOfMesh(alert) && clock.wallMs() - (alert.firedAtWallMs ?? 0) <= HANDOVER_MS
    const repeated = open.filter(
      (alert) => alert.state === 'firing' && (isRepeatDue || mayBeLost(alert)),
    )
    const due = [...new Map([...repeated, ...changes].map((alert) => [keyOf(alert), alert]))]
      .map(([, alert]) => alert)
      .filter((alert) => speaksForMesh || !isOfMesh(alert))
    const { incidents } = channel
    channel.webhook.send(
      incidents === null ? due : this.#pagerDutyEvents({ ...channel, incidents }, due, evaluation),
    )
  }

  /** Returns the triggers among `due`, and the resolutions of the incidents that are over. */
  #pagerDutyEvents(
    { incidents, webhook, speaksForMesh }: Channel & { readonly incidents: Incidents },
    due: readonly AlertView[],
    { changes, open }: Evaluation,
  ): PostedAlert[] {
    const { peerId, name, options, clock } = this.#inspection
    const dedupKey = (alert: AlertView): string =>
      dedupKeyOf(alert, { node: { peerId, name }, cluster: options.cluster })
    const triggers = due.filter(({ state }) => state === 'firing')
    for (const alert of new Set([...changes, ...triggers]))
      if (alert.state === 'firing')
        incidents.handleFiring({
          alert: { ...alert, dedupKey: dedupKey(alert) },
          isPosted: triggers.includes(alert),
        })
    const resolutions = incidents.resolve(
      { nowMs: clock.nowMs(), wallMs: clock.wallMs() },
      {
        openKeys: new Set(open.map(dedupKey)),
        speaksForMesh: speaksForMesh === true,
        // Further resolutions wait for the next evaluation, so that they push out no trigger.
        countMax: webhook.room - triggers.length,
      },
    )
    return [...triggers, ...resolutions]
  }

  #save(): void {
    if (this.#store === undefined) return
    this.#saved = this.#store.save(() =>
      Object.fromEntries(
        this.#channels.flatMap(({ mark, incidents }) =>
          incidents === null ? [] : [[mark, incidents.list()] as const],
        ),
      ),
    )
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

function keyOf({ rule, subject }: AlertView): string {
  return `${rule}\n${subject}`
}
