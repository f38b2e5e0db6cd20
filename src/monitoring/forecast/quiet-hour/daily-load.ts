/** The message that asks a member for its load by hour of the day. */
import { isMapping } from '../../../base/json-fields.ts'
import type { Receiver } from '../../../mesh/messages/message-service.ts'
import type { MessagesPlane } from '../../../mesh/messages/open-messages.ts'
import type { DailyLoad, HourOfDay } from '../core/types.ts'

const TYPE = 'reedbase.daily-load'
/** The member may first have to read its history. */
export const ANSWER_MS = 7_000

type Messages = Pick<MessagesPlane, 'product'>

/** Answers every member, because all of them see this node's load in its reports anyway. */
export function serveDailyLoad({ product }: Messages, load: DailyLoad): void {
  product.handle(TYPE, () => load.hoursOfDay())
}

/** Rejects if the member does not answer, or sends something else. */
export async function askDailyLoad(
  { product }: Messages,
  member: Receiver,
  signal: AbortSignal,
): Promise<readonly HourOfDay[]> {
  const hours = await product.request(member, TYPE, undefined, { timeoutMs: ANSWER_MS, signal })
  if (Array.isArray(hours) && hours.length === 24 && hours.every(isHour)) return hours
  throw new Error('its answer is malformed')
}

function isHour(value: unknown): value is HourOfDay {
  const { fromWallMs, cpuPercents: days } = isMapping(value) ? value : {}
  const isKnownOrGap = (percent: unknown): boolean => percent === null || Number.isFinite(percent)
  return (
    Number.isFinite(fromWallMs) &&
    Array.isArray(days) &&
    days.length <= 64 &&
    days.every(isKnownOrGap)
  )
}
