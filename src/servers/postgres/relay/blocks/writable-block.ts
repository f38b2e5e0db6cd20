/**
 * A block that a plain BEGIN has opened may write at any time, so it must always be able to leave
 * its replica. Only what is known to allow that runs there. Anything else moves the block first.
 */
import { MOMENT } from '../../../../sql/postgres-shape.ts'
import {
  ROLE_SETTING,
  type StatementKind,
} from '../../../../engines/postgres/statements/statement-kinds.ts'
import { FrontendMessage } from '../../../../engines/postgres/wire/message-types.ts'
import type { StayReason } from '../../../../queries/routing/core/stay-reasons.ts'
import {
  leavesBatchOpen,
  opensPortal,
  typesIn,
  endsBatch,
  type MessageTexts,
} from '../client-batches.ts'
import { RECORDED_BYTES_MAX } from '../failures/sent-messages.ts'
import type { Kinds } from '../statement-access.ts'

/** Returns why the messages of such a block need the primary; null if a replica may run them. */
export function whyBlockMoves(
  messages: Buffer,
  { named, run }: MessageTexts,
  kinds: Kinds,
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
  const needing = kinds.find((kind) => !fitsReplica(kind))
  if (needing !== undefined) return whyAtPrimary(needing)
  if (opensPortal(messages) || leavesPortalUnrun(messages)) return 'needs-server'
  // A parameter may be 'now', or the name of a setting.
  const text = messages.toString('latin1')
  if (MOMENT.test(text)) return 'clock'
  return ROLE_SETTING.test(text) ? 'needs-server' : null
}

function fitsReplica({ server, effect, step, tie }: StatementKind): boolean {
  return (
    server === 'any' &&
    tie === undefined &&
    (step !== null || effect === 'read' || effect === 'setting')
  )
}

/** Names the reason for a statement that does not run on just any server. */
export function whyAtPrimary({
  effect,
  step,
  snapshot,
  tie,
  functions,
  callsWriter,
  isGrantedByReplica,
}: StatementKind): StayReason {
  if (step === 'begin' || snapshot === 'keeps') return 'transaction-mode'
  if (isGrantedByReplica === true || callsWriter === true) return 'after-write'
  if (effect === 'write') return functions.length > 0 ? 'volatile-function' : 'after-write'
  return tie === 'now' || tie === 'clock' ? 'clock' : 'needs-server'
}

function leavesPortalUnrun(messages: Buffer): boolean {
  let isBound = false
  for (const type of typesIn(messages)) {
    if (isBound && endsBatch(type)) return true
    if (type === FrontendMessage.bind || type === FrontendMessage.execute)
      isBound = type === FrontendMessage.bind
  }
  return isBound
}
