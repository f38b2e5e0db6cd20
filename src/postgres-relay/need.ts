/**
 * The rules for the kind of server that a classified request needs. They change nothing. Which
 * server of that kind takes the request is up to queries/placement.
 */
import type { Clock } from '../base/time/clock.ts'
import type { StatementKind } from '../engines/postgres/statements/statement-kinds.ts'
import type { StayReason } from '../queries/routing/core/stay-reasons.ts'
import type { Backend } from './backend.ts'
import { portalLeftBy, type TimeReads, whyAtPrimary, whyBlockMoves } from './blocks/block-rules.ts'
import { readsNowLast } from './blocks/block-ties.ts'
import { hidesSettings } from './blocks/code-settings.ts'
import { endsBlock } from './blocks/movable-block.ts'
import { leavesBatchOpen, onlyPrepares, opensPortal, valuesIn } from './client-batches.ts'
import { RECORDED_BYTES_MAX } from './failures/sent-messages.ts'
import type { Request } from './request.ts'
import type { Need, Routes } from './routing/routes.ts'
import type { SessionTraits } from './session-traits.ts'
import type { Kinds } from './statement-access.ts'
import type { Decisions, Transaction } from './transaction.ts'
import type { Translator } from './translation/translator.ts'

export interface Situation {
  readonly routes: Pick<
    Routes,
    | 'acceptsReplica'
    | 'blockObstacle'
    | 'expectsPrimary'
    | 'standsForPrimary'
    | 'isWithoutPrimary'
    | 'refusalOf'
    | 'isolation'
    | 'statements'
  >
  readonly backend: Pick<Backend, 'need' | 'link' | 'isOnReplica' | 'isOnStandby' | 'block'>
  readonly translator: Pick<Translator, 'mayHaveCodeState'>
  readonly traits: Readonly<SessionTraits>
  readonly clock: Pick<Clock, 'nowMs'>
}

export interface Verdict {
  readonly need: Need
  /** How the request changes its transaction. */
  readonly changes?: Partial<Decisions> | undefined
}

const ANY_COPY: Verdict = { need: 'read' }

function atPrimary(reason: StayReason): Verdict {
  return { need: 'write', changes: { reason } }
}

/** For the first request of a transaction. */
export function needToBegin(request: Request, at: Situation): Verdict {
  const { need, changes } = needOfFirst(request, at)
  // A session that is pinned at a replica begins even such a block there.
  const mayWrite = !at.traits.isReadOnly && request.kinds?.some(beginsWriting) === true
  return { need, changes: mayWrite ? { ...changes, mayWrite } : changes }
}

function beginsWriting({ step, server }: StatementKind): boolean {
  return step === 'begin' && server === 'primary'
}

function needOfFirst(request: Request, at: Situation): Verdict {
  const { messages, texts, kinds } = request
  if (at.backend.link?.state.isProcessKnown === true && at.routes.standsForPrimary())
    return atPrimary('known-process')
  const long = whyLong(request, at)
  if (long !== null) return atPrimary(long)
  const block = kinds !== null && kinds.length > 1 ? blockBehindReset(request, at) : null
  if (block !== null) return needOfFirst(block, at)
  if (kinds !== null && beginsPlain(kinds, at)) {
    const reason =
      whyPlainStays(at) ??
      whyBlockMoves(messages, texts, kinds.slice(1), null) ??
      whyPortalStays(request, at)
    return reason === null ? { need: 'read', changes: { movable: 'may-write' } } : atPrimary(reason)
  }
  if (kinds !== null && beginsReadOnly(kinds, at)) {
    const reason = whyReadOnlyStays(request, kinds, at)
    return reason === null ? { need: 'read', changes: { movable: 'read-only' } } : atPrimary(reason)
  }
  return needOfStatements(request, at)
}

/**
 * Pools send their reset together with the next plain BEGIN. Returns the batches from that BEGIN
 * on, if the first batch can run wherever they do. A replica gets that batch alone, and the others
 * are then placed anew.
 */
function blockBehindReset(request: Request, at: Situation): Request | null {
  if (!beginsPlainLater(request.kinds, at)) return null
  const first = request.firstBatch
  const reset = first === request ? null : first.kindsOf(first.texts.named)
  if (reset?.every(({ server, step }) => server === 'any' && step === null) !== true) return null
  const rest = request.withMessages(request.messages.subarray(first.messages.length))
  const block = rest.withKinds(rest.kindsOf(rest.texts.named))
  return beginsPlain(block.kinds, at) ? block : null
}

/** Whether `needToBegin` gives a batch with just this statement any copy, and nothing to record. */
export function fitsAnyCopy(sql: string, messages: Buffer, kinds: Kinds, at: Situation): boolean {
  const kind = kinds?.length === 1 ? kinds[0] : undefined
  if (kind?.server !== 'any' || kind.step !== null || kind.effect !== 'read') return false
  const isBound = at.traits.staysAtPrimary || at.backend.link?.state.isProcessKnown === true
  const { records } = at.routes.statements
  return !isBound && !(records.wasLong(sql) && records.isLong(sql, valuesIn(messages)))
}

/**
 * Lets statements stay at a replica that would otherwise go to the primary. A session that cannot
 * write anyway loses nothing by a pin there, and a hint may ask for the replica's own sequences and
 * foreign tables.
 */
function withReplicaAccepted(kinds: Kinds, { routes }: Situation): Kinds {
  const mayStay = ({ onlyPins, unreplicated }: StatementKind): boolean =>
    onlyPins === true
      ? routes.isWithoutPrimary()
      : unreplicated !== undefined && routes.acceptsReplica(unreplicated)
  if (kinds?.some(mayStay) !== true) return kinds
  return kinds.map((kind) => (mayStay(kind) ? { ...kind, server: 'any' } : kind))
}

function needOfStatements(request: Request, at: Situation): Verdict {
  const [{ messages }, kinds] = [request, withReplicaAccepted(request.kinds, at)]
  const { isReadOnly, staysAtPrimary } = at.traits
  // A read-only user writes nothing, whatever the kind of transaction or the error in the text.
  const relevant = isReadOnly ? (kinds ?? []).filter(({ step }) => step === null) : kinds
  const particular = relevant?.find(({ server }) => server !== 'any')
  const cannotMove =
    relevant === null ||
    staysAtPrimary ||
    (kinds?.[0]?.step === 'begin' && leavesForSettings(kinds, at)) ||
    (!isReadOnly && leavesBatchOpen(messages))
  if (particular === undefined)
    return cannotMove ? atPrimary(staysAtPrimary ? 'needs-server' : 'not-understood') : ANY_COPY
  const reason = whyAtPrimary(particular)
  if (cannotMove || relevant.some(({ server }) => server === 'primary')) return atPrimary(reason)
  const readsNoData = relevant.every(
    ({ step, effect, shows }) => step === null && effect === 'setting' && shows !== undefined,
  )
  // A block that begins here is likely to read, and should begin at a copy that can answer it.
  const isDataless = readsNoData && kinds?.some(({ step }) => step === 'begin') !== true
  return { need: isDataless ? 'server' : 'server-and-data', changes: { reason } }
}

/** Returns why a plain BEGIN goes to the primary whatever follows it; null if it need not. */
function whyPlainStays({ routes, traits, clock }: Situation): StayReason | null {
  if (traits.staysAtPrimary) return 'needs-server'
  const obstacle = routes.blockObstacle()
  if (obstacle !== null) return obstacle
  if (traits.hasOtherIsolation || routes.isolation.known() !== true) return 'transaction-mode'
  return traits.habit.beginsAtPrimary(clock.nowMs()) ? 'writing-session' : null
}

function whyReadOnlyStays(
  request: Request,
  kinds: readonly StatementKind[],
  at: Situation,
): StayReason | null {
  const { staysAtPrimary, isReadOnly } = at.traits
  if (staysAtPrimary) return 'needs-server'
  // The plain BEGIN of a read-only user counts as READ ONLY.
  const others = isReadOnly ? kinds.filter(({ isPlainBegin }) => !isPlainBegin) : kinds
  const isWhole = endsBlock(kinds.at(-1))
  if (!isWhole && !isReadCommitted(at)) return 'transaction-mode'
  const timeReads = isWhole ? 'all' : timeReadsOf(request, at)
  return (
    whyBlockMoves(request.messages, request.texts, others, timeReads) ?? whyPortalStays(request, at)
  )
}

/** For a read-only block that has not read the time yet. */
function timeReadsOf(request: Request, { traits, routes }: Situation): TimeReads {
  if (traits.mixesTimes) return 'none'
  return readsNowLast(request, routes.statements) ? 'all' : 'shown'
}

/**
 * A cursor cannot move. So a read with a named portal runs at a replica only if it can start again
 * at the primary when it turns out to have more rows than its first fetch takes.
 */
function whyPortalStays(request: Request, at: Situation): StayReason | null {
  const portal = portalLeftBy(request.messages)
  if (portal === null) return null
  const { routes, translator } = at
  const [{ records }, last] = [routes.statements, request.texts.run?.at(-1) ?? '']
  if (portal === 'unnamed') return records.isTieUnused(last) ? null : 'fetch-size'
  if (portal === 'one-row') return records.wasTieUsed(last) ? 'fetch-size' : null
  const leavesState = request.kinds?.some(
    ({ tie, codeSettings }) => tie === 'state' || codeSettings,
  )
  const canStartAgain =
    routes.standsForPrimary() &&
    !leavesState &&
    !translator.mayHaveCodeState &&
    !needsReplicaTime(at)
  return portal === 'named' && canStartAgain ? whyLong(request, at) : 'fetch-size'
}

/** For a later request of a transaction that was placed like a read. */
export function needToGoOn(request: Request, { movable }: Transaction, at: Situation): Verdict {
  const { backend, routes } = at
  if (movable === null || (movable === 'read-only' && !routes.standsForPrimary()))
    return { need: needAtChosenReplica(request, at), changes: { movable: null } }
  const { isFull, hasReadNow } = backend.block
  if (!backend.isOnReplica || !backend.isOnStandby || isFull) return atPrimary('needs-server')
  const { messages, texts, kinds } = request
  // A replica prepares a write, too. Its Bind will replace the portal, whose rows need not move.
  if (backend.block.hasPortalRows && onlyPrepares(messages)) return ANY_COPY
  const timeReads = movable === 'may-write' ? null : hasReadNow ? 'all' : timeReadsOf(request, at)
  const keepsLong = backend.link?.state.allowsLongReads === true || needsReplicaTime(at)
  const reason =
    whyBlockMoves(messages, texts, kinds, timeReads) ??
    whyPortalStays(request, at) ??
    (keepsLong ? null : whyLong(request, at))
  return reason === null ? ANY_COPY : atPrimary(reason)
}

/**
 * A block leaves a replica that its client has chosen only if the answer would differ. A call that
 * may write stays: most volatile functions only read, and a replica refuses the others.
 */
function needAtChosenReplica({ messages, kinds }: Request, at: Situation): Need {
  const expectsPrimary = at.routes.expectsPrimary()
  const differs = ({ server, effect, isGrantedByReplica }: StatementKind): boolean =>
    isGrantedByReplica === true ||
    (server === 'primary' && effect !== 'write') ||
    (expectsPrimary && server !== 'any')
  const needsPrimary =
    withReplicaAccepted(kinds, at)?.some(differs) === true ||
    (!at.traits.isReadOnly && leavesBatchOpen(messages)) ||
    (leavesForSettings(kinds, at) && movesUnnoticed(at))
  return needsPrimary ? 'write' : at.backend.need
}

/** For a request whose statements a Citus worker could run. */
export function needInCluster({ messages }: Request, begins: boolean, at: Situation): Need {
  const { staysAtPrimary, hasOwnPath, isReadOnly } = at.traits
  if (leavesBatchOpen(messages)) return 'write'
  if (!begins) return at.backend.need
  if (staysAtPrimary || hasOwnPath) return 'write'
  return !isReadOnly && at.routes.refusalOf('write') === null ? 'member' : 'read'
}

/** Whether the rules depend on the primary's default isolation level, which is not known. */
export function lacksIsolation(kinds: Kinds, begins: boolean, at: Situation): boolean {
  const matters = !begins
    ? leavesForSettings(kinds, at)
    : beginsPlain(kinds, at) || (kinds !== null && kinds.length > 1 && beginsPlainLater(kinds, at))
      ? at.routes.blockObstacle() === null
      : beginsReadOnly(kinds, at)
  return matters && at.routes.isolation.known() === null
}

/** Whether a block at a replica that it has chosen would lose nothing by a move. */
export function movesUnnoticed(at: Situation): boolean {
  const { block } = at.backend
  return block.reads === 0 || (block.movesUnnoticed && isReadCommitted(at))
}

/** Whether a move would change the `now()` of views or functions that the block uses. */
export function needsReplicaTime({ traits, backend }: Situation): boolean {
  return traits.mixesTimes && backend.block.hasReadNow
}

function whyLong({ messages, texts }: Request, { routes }: Situation): StayReason | null {
  // The relay keeps no copy of so large a batch, and could not resend it from a replica.
  if (messages.length > RECORDED_BYTES_MAX && routes.standsForPrimary()) return 'not-understood'
  const { records } = routes.statements
  const isLong = texts.named?.some(
    (sql) => records.wasLong(sql) && records.isLong(sql, valuesIn(messages)),
  )
  return isLong === true && routes.standsForPrimary() ? longReasonOf(messages) : null
}

export function longReasonOf(messages: Buffer): StayReason {
  return opensPortal(messages) ? 'fetch-size' : 'long-read'
}

function beginsPlain(kinds: Kinds, { traits }: Situation): boolean {
  return !traits.isReadOnly && kinds?.[0]?.isPlainBegin === true
}

function beginsPlainLater(kinds: Kinds, { traits }: Situation): boolean {
  return !traits.isReadOnly && (kinds?.findIndex(({ isPlainBegin }) => isPlainBegin) ?? 0) > 0
}

function beginsReadOnly(kinds: Kinds, { traits, routes }: Situation): boolean {
  const begin = kinds?.find(({ step }) => step === 'begin')
  if (begin === undefined) return false
  return (traits.isReadOnly || begin.server === 'any') && routes.standsForPrimary()
}

/** Whether a block should go to the primary now, because these statements would tie it down. */
function leavesForSettings(kinds: Kinds, { routes }: Situation): boolean {
  return hidesSettings(kinds) && routes.blockObstacle() === null
}

export function isReadCommitted({ traits, routes }: Situation): boolean {
  return !traits.hasOwnIsolation && routes.isolation.known() === true
}
