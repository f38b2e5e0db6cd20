/**
 * A transaction block must always be able to leave its replica, which may lag or fail, and takes no
 * write. Only what is known to allow that runs there. Anything else moves the block first.
 */
import { hasMomentString, MOMENT } from '../../sql/postgres-shape.ts'
import {
  ROLE_SETTING,
  type StatementKind,
} from '../../engines/postgres/statements/statement-kinds.ts'
import { afterName, textAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'
import type { StayReason } from '../../queries/routing/core/stay-reasons.ts'
import { leavesBatchOpen, endsBatch, type MessageTexts } from '../client-batches.ts'
import { RECORDED_BYTES_MAX } from '../failures/sent-messages.ts'
import type { Kinds } from '../statement-access.ts'
import { hidesSettings } from './code-settings.ts'
import { NOW_VALUE } from './time-calls.ts'

/**
 * The reads of `now()` that a replica may run for a read-only block: none, those whose value can
 * follow the block (kept-time.ts), or all, because the block has the replica's time already.
 */
export type TimeReads = 'none' | 'shown' | 'all'

/** Matches the portal names that SQL can spell in any encoding. */
const PLAIN_NAME = /^[ -~]{0,63}$/

/** Returns why the messages of a block need the primary; null if a replica may run them. */
export function whyBlockMoves(
  messages: Buffer,
  { named, run }: MessageTexts,
  kinds: Kinds,
  readOnly: TimeReads | null,
): StayReason | null {
  // Messages that name no statement can only fetch more rows of the last read.
  const isKnown = run !== null || named?.length === 0
  if (
    kinds === null ||
    !isKnown ||
    messages.length > RECORDED_BYTES_MAX ||
    leavesBatchOpen(messages)
  )
    return 'not-understood'
  if (kinds.length === 1 && kinds[0]?.deallocates === true) return null
  const needing = kinds.find((kind) => !fitsReplica(kind, readOnly))
  const clock = readOnly === null ? 'clock' : 'hidden-clock'
  const reason = needing && whyAtPrimary(needing)
  if (reason !== undefined) return reason === 'clock' ? clock : reason
  // A parameter may be 'now', or the name of a setting.
  const text = messages.toString('latin1')
  const mayReadClock = readOnly !== 'all' && (readOnly === null ? MOMENT : NOW_VALUE).test(text)
  if (mayReadClock && (readOnly !== null || hasMomentValue(messages, named))) return clock
  if (hidesSettings(kinds)) return 'needs-server'
  return ROLE_SETTING.test(text) ? 'needs-server' : null
}

/** Whether a word such as `today` stands in a string of the texts, or in a parameter. */
function hasMomentValue(messages: Buffer, texts: MessageTexts['named']): boolean {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    if (messages[at] !== FrontendMessage.bind) continue
    const start = afterName(messages, afterName(messages, at + MESSAGE_HEAD_BYTES))
    if (MOMENT.test(messages.toString('latin1', start, messageEnd(messages, at)))) return true
  }
  return texts?.some(hasMomentString) ?? true
}

function fitsReplica(kind: StatementKind, readOnly: TimeReads | null): boolean {
  const { server, effect, step, tie, showsNow, usesCursor } = kind
  if (server !== 'any') return false
  // A function may have opened a cursor, which only this server has.
  if (usesCursor === true) return readOnly !== null
  if (step === null && effect !== 'read' && effect !== 'setting') return false
  if (readOnly === null) return tie === undefined
  if (tie === 'now') return readOnly === 'all' || (readOnly === 'shown' && showsNow === true)
  // The settings that a read leaves are taken along (code-settings.ts).
  return tie !== 'state' || effect === 'read'
}

/** Names the reason for a statement that does not run on just any server. */
export function whyAtPrimary({
  effect,
  step,
  isolation,
  tie,
  functions,
  callsWriter,
  isGrantedByReplica,
  isRefused,
}: StatementKind): StayReason {
  if (isRefused === true) return 'refused'
  if (step === 'begin' || isolation === 'one-snapshot') return 'transaction-mode'
  if (isGrantedByReplica === true || callsWriter === true) return 'after-write'
  if (effect === 'write') return functions.length > 0 ? 'volatile-function' : 'after-write'
  return tie === 'now' || tie === 'clock' ? 'clock' : 'needs-server'
}

/**
 * Returns the portal that may have rows left after the messages: one that is `unread`, a `named`
 * one, or the `unnamed` one with a limit. Drivers set a limit of `one-row` to drop the others.
 */
export function portalLeftBy(messages: Buffer): 'unread' | 'named' | 'unnamed' | 'one-row' | null {
  if (messages[0] === FrontendMessage.query && messageEnd(messages, 0) === messages.length)
    return null
  const unread = new Set<string>()
  let [isNamed, limit] = [false, 0]
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const type = messages[at]
    if (unread.size > 0 && endsBatch(type)) return 'unread'
    if (type !== FrontendMessage.bind && type !== FrontendMessage.execute) continue
    const portal = textAt(messages, at + MESSAGE_HEAD_BYTES)
    if (type === FrontendMessage.bind) unread.add(portal)
    else if (!unread.delete(portal)) continue
    else if (!PLAIN_NAME.test(portal)) return 'unread'
    else if (portal !== '') isNamed = true
    else limit = messages.readInt32BE(messageEnd(messages, at) - 4)
  }
  if (isNamed) return limit > 1 ? 'unread' : 'named'
  return limit > 1 ? 'unnamed' : limit === 1 ? 'one-row' : null
}
