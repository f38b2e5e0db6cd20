/** Finds where a session stands at a setback, and carries out the remedy of ../core/session.ts. */
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import type { OutcomeKind } from '../../queries/placement/core/next-step.ts'
import { valuesIn } from '../client-batches.ts'
import { remedyFor, type Setback, type Standing } from '../core/session.ts'
import type { Exchange, Incident } from '../exchange.ts'
import { longReasonOf, movesUnnoticed } from '../need.ts'
import type { Request } from '../request.ts'
import type { Kinds } from '../statement-access.ts'
import { LEFT_AS_LONG } from './client-block.ts'
import type { Loss } from './delivery-machine.ts'
import { endOfSession, FATE_REPORTS } from './lost-work.ts'
import { CONFLICT_CODES } from './replica-answer.ts'
import { isFatal } from './report.ts'

/**
 * `stayed`: the session still waits for its server's answer. `left`: the session no longer waits
 * for that answer. `end`: the session has to end, with this error if there is one.
 */
export type Recovery = 'stayed' | 'left' | { readonly end: ReportFields | null }

const OUTCOMES: Readonly<Record<Exclude<Setback, 'loss'>, OutcomeKind>> = {
  refusal: 'refused',
  'long-read': 'long',
  trouble: 'late',
  'not-level': 'behind',
  'failed-reset': 'ended',
  silence: 'ended',
}

function outcomeOf({ backend }: Exchange, { setback, loss }: Incident): OutcomeKind {
  if (setback !== 'loss') return OUTCOMES[setback]
  return backend.lastWord !== null ? 'ended' : loss === 'crashed' ? loss : 'lost'
}

export function recover(exchange: Exchange, incident: Incident): Recovery {
  const { backend, translator, sent, delivery, runs } = exchange
  const [{ setback, report }, { request }, { link }] = [incident, sent, backend]
  const isAlive = setback === 'refusal' || setback === 'long-read' || setback === 'trouble'
  const refused = setback === 'refusal' ? refusedBy(exchange, incident) : []
  const outcome = outcomeOf(exchange, incident)
  if (setback === 'failed-reset') backend.release('broken')
  const next = isAlive ? (request?.runKinds ?? null) : null
  const at = standingOf(exchange, incident, next)
  let recovery: Recovery = 'left'
  switch (remedyFor(setback, at)) {
    case 'stay':
      for (const sql of refused) exchange.routes.statements.records.handleRefused(sql)
      return 'stayed'
    case 'move': {
      // The client gets this error if the primary does not take the request.
      const cause = report ?? (isAlive ? LEFT_AS_LONG : FATE_REPORTS.undone)
      const block = at.isInBlock ? exchange.takeBlock(cause, next) : null
      if (request !== null) delivery.handleRefused(cause, request, block, outcome)
      else if (block !== null) delivery.handleMoved(block, cause)
      exchange.watch.refused = refused
      if (setback === 'long-read') learnLong(exchange, request as Request)
      if (isAlive) exchange.abandon()
      else {
        exchange.detach()
        backend.handleFailed(false)
      }
      runs.handleLost(undefined)
      break
    }
    case 'resend':
      delivery.handleSkipped(request as Request, outcome)
      exchange.detach()
      if (isFatal(report as ReportFields)) backend.handleFailed(false)
      runs.handleLost(undefined)
      break
    case 'retry':
      delivery.putBack(request as Request)
      exchange.unsend()
      break
    case 'leave':
      delivery.handleSkipped(request as Request, outcome)
      exchange.routes.handleBehind()
      exchange.abandon()
      runs.handleLost(undefined)
      break
    case 'judge':
      recovery = lose(exchange, at, outcome as Loss['kind'])
      break
    case 'end':
      // No error can follow a part of a message, which `detach` forgets.
      recovery = { end: translator.isWithinMessage ? null : at.end }
      exchange.detach()
      backend.handleFailed(true)
  }
  if (setback === 'silence') link?.release('broken')
  return recovery
}

/** Whether a lone read could leave the primary, once that has failed it with this error. */
export function couldLeaveAfter(exchange: Exchange, report: ReportFields): boolean {
  return (
    remedyFor('trouble', standingOf(exchange, { setback: 'trouble', report }, null)) === 'leave'
  )
}

/** `next` are the statements with which a block would go on. */
function standingOf(
  exchange: Exchange,
  incident: Incident,
  next: Kinds,
): Standing & { readonly end: ReportFields | null } {
  const { backend, translator, sent, routes, delivery } = exchange
  const [{ setback, report, loss = 'failed' }, outcome] = [incident, outcomeOf(exchange, incident)]
  const { movable } = exchange.current.transaction
  const { isStateUnknown, isWithinMessage } = translator
  const hasRequest = !sent.isEmpty
  const isAnswered = hasRequest && sent.isAnswered
  const isInBlock = hasRequest ? sent.wasInBlock : translator.isInTransaction
  const pin = backend.pin ?? (exchange.listening.needsLink ? 'LISTEN' : null)
  // The record of a replica's block has the settings that were committed before it.
  const hidesCommit = translator.hasUnreadCommit && !backend.isOnReplica
  const lostState =
    hidesCommit || (isStateUnknown && (isAnswered || !hasRequest)) ? 'its last settings' : null
  const isSilence = setback === 'silence'
  const end = endOfSession(isSilence ? 'stopped' : loss, backend.lastWord, pin ?? lostState)
  const isTied = backend.isPinned || pin !== null || lostState !== null
  const blockCanMove = sent.request?.texts.run !== null && backend.block.canMove(next)
  return {
    end,
    hasRequest,
    isAnswered,
    isInBlock,
    isKept: !hasRequest || sent.request !== null,
    canMove: backend.mayLeaveReplica && !isWithinMessage && (!isInBlock || blockCanMove),
    movesUnnoticed:
      movable !== null || ((isSilence || setback === 'trouble') && movesUnnoticed(exchange)),
    hasPrimary:
      (movable === 'may-write' || routes.blockObstacle() === null) &&
      (!hasRequest || delivery.mayGoOnAfter(outcome, 'primary')),
    isOnWorker: routes.isAtWorker,
    limitsReads: exchange.limitsRead,
    isDispensable: !isTied && !translator.mayHaveCodeState && delivery.mayGoOnAfter(outcome),
    isHarmless: backend.isOnStandby || (setback === 'trouble' && report !== undefined),
    isFatal: end !== null || isWithinMessage,
    isConflict: pin === null && CONFLICT_CODES.has(end?.['C']),
  }
}

function lose(
  exchange: Exchange,
  { isInBlock, isAnswered }: Standing,
  kind: Loss['kind'],
): Recovery {
  const { backend, routes } = exchange
  const { request } = exchange.sent
  const isAtReplica = backend.isOnReplica && !routes.isAtWorker
  const lost = {
    kind,
    request,
    isInTransaction: exchange.translator.isInTransaction,
    wasInBlock: isInBlock,
    isAnswered,
    isReadOnly: isAtReplica || exchange.traits.isReadOnly,
    isReadAtStandby: isAtReplica && backend.isOnStandby,
    fitsReplica: backend.need === 'read' && routes.isPrimaryFar,
    // The translator forgets the statements that the server has not acknowledged.
    texts: request?.texts.run ?? null,
  }
  const next = exchange.delivery.handleLost({ ...lost, batches: exchange.detach() })
  backend.handleFailed(false)
  return next.kind === 'end' ? { end: next.report } : 'left'
}

/** Returns the texts that a replica has refused for what they are, and not for its own state. */
function refusedBy(
  { routes, traits, sent, current }: Exchange,
  { report: { R, C } = {}, completed = 0 }: Incident,
): readonly string[] {
  const { request } = sent
  if (routes.isAtWorker) return []
  // The session's default isolation level is no property of its statements.
  if (R === 'GetSerializableTransactionSnapshot') {
    traits.staysAtPrimary = true
    return []
  }
  const mayWrite = !sent.wasInBlock || current.transaction.movable === 'may-write'
  const isOfReplica = CONFLICT_CODES.has(C) || R === 'call_string_check_hook'
  if (request === null || !mayWrite || isOfReplica) return []
  let before = completed
  const failed = request.texts.run?.find(
    (sql) => (before -= request.kindsOf([sql])?.length ?? 1) < 0,
  )
  return failed === undefined ? (request.texts.named ?? []) : [failed]
}

function learnLong({ routes, current }: Exchange, request: Request): void {
  const { messages, texts } = request
  current.change({ reason: longReasonOf(messages) })
  for (const sql of texts.run ?? [])
    if (request.kindsOf([sql])?.some(({ effect }) => effect === 'read') === true)
      routes.statements.records.handleLong(sql, valuesIn(messages))
}
