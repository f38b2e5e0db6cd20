/** Fails a batch that the client has cancelled while it waited at the node. */
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { endsBatch, lastTypeIn } from '../client-batches.ts'
import { isIgnored } from './refusals.ts'

/** A portal that does not exist. The client gets `QUERY_CANCELLED` for the error that names it. */
export const CANCELLED_PORTAL = 'reedbase_cancelled'
export const QUERY_CANCELLED: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '57014',
  M: 'canceling statement due to user request',
}

/** Returns `QUERY_CANCELLED`, with the reason for the wait if the failure of the wait has one. */
export function cancelledDuring(failure: ReportFields | null): ReportFields {
  if (failure?.['D'] === undefined || failure['C'] !== QUERY_CANCELLED['C']) return QUERY_CANCELLED
  return { ...QUERY_CANCELLED, D: failure['D'], H: failure['H'] }
}

/** Whether the batch asks the server for work. COPY data belongs to a running statement. */
export function isCancellable([type]: Buffer): boolean {
  return type !== undefined && !isIgnored(type)
}

/** Returns messages to send in place of the batch. The server fails them and their transaction. */
export function failingBatch(batch: Buffer, portal = CANCELLED_PORTAL): Buffer {
  const failing = new MessageWriter().describePortal(portal)
  return (endsBatch(lastTypeIn(batch)) ? failing.sync() : failing).take()
}
