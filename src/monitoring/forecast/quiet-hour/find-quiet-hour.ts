/** Asks members for their load by hour of the day, and finds the quietest hour. */
import type { Clock } from '../../../base/time/clock.ts'
import type { NodesView } from '../../../databases/views.ts'
import type { MemberViews } from '../../../mesh/member-views.ts'
import { collectAnswers } from '../../../mesh/membership/ask-members.ts'
import { findMember } from '../../../mesh/membership/member-lookup.ts'
import type { MessagesPlane } from '../../../mesh/messages/open-messages.ts'
import { knownDays, QUIET_DAYS_MIN, type QuietestHour, quietestHour } from '../core/quiet-hour.ts'
import { ANSWER_MS, askDailyLoad } from './daily-load.ts'

/** A larger mesh is judged by this many of its nodes. */
const ASKED_MAX = 64

export interface QuietHourDeps {
  readonly memberViews: Pick<MemberViews, 'list' | 'self'>
  readonly messages: Pick<MessagesPlane, 'product'>
  readonly servedNodes: (database: string) => NodesView
  readonly clock: Clock
}

export interface QuietHourView {
  /** Null if no node has enough history. */
  readonly hour: QuietestHour | null
  readonly daysMin: number
  /** Some node did not answer in time, perhaps because it is still reading its history. */
  readonly isPartial: boolean
  /** The nodes that were asked. `problem` says why one was left out, and is null otherwise. */
  readonly nodes: ReadonlyArray<{ readonly name: string; readonly problem: string | null }>
}

/** @throws MeshError ERR_MEMBER_UNKNOWN, ERR_DATABASE_UNKNOWN */
export async function findQuietHour(
  { memberViews, messages, servedNodes, clock }: QuietHourDeps,
  {
    nodes,
    database,
  }: { readonly nodes: readonly string[] | null; readonly database: string | null },
): Promise<QuietHourView> {
  const members = memberViews
    .list()
    .filter(({ state }) => state !== 'left')
    .map(({ record: { peerId }, name, state }) => ({
      peerId,
      name,
      state,
      isUp: state !== 'failed',
    }))
  const wanted =
    database === null
      ? nodes
      : servedNodes(database).nodes.flatMap(({ peerId, isListed, beside }) =>
          isListed === true ? (beside?.peerId ?? []) : peerId,
        )
  const names = wanted?.length === 0 ? [memberViews.self().peerId] : wanted
  const asked =
    names === null ? members : [...new Set(names.map((name) => findMember(name, members)))]
  const startedMs = clock.nowMs()
  const answers = await collectAnswers(asked.slice(0, ASKED_MAX), async (peerId, signal) => {
    const hours = await askDailyLoad(messages, findMember(peerId, members), signal)
    const days = knownDays(hours)
    if (days < QUIET_DAYS_MIN) throw new Error(`${days} of ${QUIET_DAYS_MIN} days of history`)
    return hours
  })
  const histories = answers.flatMap(({ answer }) => (answer === null ? [] : [answer]))
  return {
    hour: quietestHour(clock.wallMs(), histories),
    daysMin: QUIET_DAYS_MIN,
    isPartial: clock.nowMs() - startedMs >= ANSWER_MS,
    nodes: answers.map(({ member: { name }, problem }) => ({ name, problem })),
  }
}
