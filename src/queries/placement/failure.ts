/** Words the error of a request that has failed. It names the first real failure. */
import { ERRORS, MeshError, toMeshError } from '../../base/errors.ts'
import type { Database } from '../../databases/database.ts'
import { faultOf } from '../../engines/copy-faults.ts'
import { withBlockingCause } from '../../query-protocol/blocked-write.ts'
import type { FailedAttempt } from '../../query-protocol/wire/types.ts'
import type { Departure } from '../routing/core/record/read-record.ts'
import { isCrash, isDenial, isDetour, isLoss, isRun, type Failure } from './core/next-step.ts'
import type { Setback } from './outcomes.ts'
import { refusalError } from './refusal-error.ts'
import { isStatement, type Routable } from './routable.ts'
import type { Terms, Route, PlacementDeps } from './types.ts'
import type { WriterChoice } from './writer-choice.ts'

/** The attempts and waits of a request so far. attempts.ts explains the fields. */
export interface History {
  request: Routable
  readonly errand: Terms
  readonly owner: Database
  readonly earlier: readonly Setback[]
  readonly round: readonly Setback[]
  readonly startedMs: number
  readonly roundStartedMs: number
  readonly blockedBy: MeshError | null
  readonly lacking: ReadonlySet<string>
  readonly left: readonly Departure[]
  readonly isDownHere: boolean
  readonly needsPrimary: boolean
  readonly choice: WriterChoice | null
}

/** Lists the copies that have failed the request, apart from the one that answers it. */
export function failedAttemptsIn(
  deps: PlacementDeps,
  { earlier, round }: History,
  answering: string,
): FailedAttempt[] {
  if (earlier.length + round.length === 0) return []
  const failed = [...earlier, ...round].filter((one) => one.peerId !== answering && !isDetour(one))
  return listOf(deps, failed)
}

/** With `blocked`, the request goes on to wait for a primary, so no other node is asked why. */
export async function failureOf(
  deps: PlacementDeps,
  history: History,
  route: Route,
  why: Failure | 'blocked',
): Promise<Error> {
  const { request, earlier, round, blockedBy, startedMs, roundStartedMs } = history
  const [all, nowMs] = [[...earlier, ...round], deps.clock.nowMs()]
  const first = all.find((one) => isLoss(one) || one.kind === 'faulty')
  const last = round.at(-1)
  if (why === 'own' && last?.error !== undefined) {
    const { error } = last
    if (first?.error !== undefined && faultOf(error) !== null) return first.error
    // If the last round has taken most of the time, the write was slow, and not blocked.
    const wasBlocked =
      request.access !== 'read' && roundStartedMs - startedMs >= nowMs - roundStartedMs
    const code = error instanceof MeshError ? error.code : null
    const isStop = code === 'ERR_QUERY_TIMEOUT' || code === 'ERR_QUERY_CANCELLED'
    return wasBlocked && isStop ? withBlockingCause(error as MeshError, blockedBy) : error
  }
  if (why === 'ambiguous') return ambiguousError(deps, all.find((one) => one.mayHaveRun) as Setback)
  if (first?.kind === 'faulty') return first.error as Error
  if (why === 'spent') return spentError(deps, all.filter(isRun))
  const error = await endOfRound(deps, history, route, why !== 'blocked')
  if (why === 'stopping')
    return new MeshError(
      'ERR_DRAINING',
      `the node is shutting down, and no copy of ${request.database} takes the query now. It has not started`,
      { details: { database: request.database, started: 'no' }, cause: error },
    )
  const [lost] = first === undefined ? [] : listOf(deps, [first])
  const waitedMs = why === 'blocked' || blockedBy === null ? 0 : nowMs - startedMs
  const sentences = [
    ...(lost === undefined || error.message.includes(lost.message)
      ? []
      : [`${lost.name}: ${lost.message}`]),
    error.message,
    ...(waitedMs < 1_000
      ? []
      : [
          `The write waited ${Math.round(waitedMs / 1000)} s for a primary and ${earlier.length > 0 ? 'has had no effect' : 'has not started'}`,
        ]),
  ]
  if (sentences.length === 1) return error
  return new MeshError(error.code, sentences.join('. '), {
    details: { ...error.details, ...(waitedMs > 0 && { started: 'no' }) },
    nextStep: error.nextStep,
    cause: error,
  })
}

/** Says why no copy was left in the last round. */
async function endOfRound(
  deps: PlacementDeps,
  history: History,
  route: Route,
  isLast: boolean,
): Promise<MeshError> {
  const [{ request, round, errand }, { plan }] = [history, route]
  const last = round.at(-1)
  const behind = round.findLast(isDetour)?.error
  if (behind instanceof MeshError && !isDenial(last as Setback)) {
    const isFinal = errand.hints.localOnly || request.visited.length > 0
    return isFinal || 'consistency' in behind.details ? behind : lastWriteError(request, behind)
  }
  if (last?.peerId === deps.self.peerId) return toMeshError(last.error)
  if (last?.peerId === '' && plan.kind === 'refuse')
    return await refusalError(deps, plan, { ...route, request, isLast })
  const failed = listOf(deps, round)
  const hasTime = Math.floor(errand.deadlineMs - deps.clock.nowMs()) > 0
  const details = { attempts: failed.length }
  // Each of these messages names its node and its rule.
  if (hasTime && failed.length > 0 && failed.every(({ code }) => code === 'ERR_FORBIDDEN'))
    return new MeshError('ERR_FORBIDDEN', failed.map(({ message }) => message).join('. '), {
      details: { ...details, started: 'no' },
    })
  // A primary that refuses a write may say what to do about it.
  const advice = round
    .map(({ error }) => toMeshError(error))
    .findLast(
      ({ code, nextStep }) => code === 'ERR_NOT_PRIMARY' && nextStep !== ERRORS[code].nextStep,
    )
  const what = isStatement(request) ? 'answer' : 'begin the transaction'
  return new MeshError(
    hasTime ? combinedCode(failed) : 'ERR_QUERY_TIMEOUT',
    `no node could ${what}${hasTime ? '' : ' in time'}. Tried ${describe(failed)}`,
    {
      details: isStatement(request) ? details : { ...details, started: 'no' },
      ...(advice && { nextStep: advice.nextStep }),
    },
  )
}

function ambiguousError(deps: PlacementDeps, { peerId, error }: Setback): Error {
  if (peerId === deps.self.peerId) return error as Error
  return new MeshError(
    'ERR_QUERY_AMBIGUOUS',
    `the connection to ${nameOf(deps, peerId)} broke while the write was under way: ${error?.message}`,
    { cause: error },
  )
}

function spentError(deps: PlacementDeps, runs: readonly Setback[]): MeshError {
  const what = runs.some(isCrash)
    ? 'a database server crashed while it ran the query'
    : `the query was cut short ${runs.length} times`
  return new MeshError(
    'ERR_NO_HEALTHY_PEER',
    `${what}, so no other node gets it: ${describe(listOf(deps, runs))}`,
    {
      details: { attempts: runs.length },
      nextStep: 'Check the logs of those nodes and their servers before you send this query again.',
    },
  )
}

function lastWriteError({ database }: Routable, cause: MeshError): MeshError {
  return new MeshError(
    'ERR_TOO_STALE',
    `no reachable copy of ${database} has the last write of the session`,
    {
      nextStep:
        'Try again when the primary is back, or use another session to read without that write.',
      details: { database, started: 'no', reason: 'position' },
      cause,
    },
  )
}

function listOf(deps: PlacementDeps, setbacks: readonly Setback[]): FailedAttempt[] {
  return setbacks.flatMap(({ peerId, error }) => {
    if (error === undefined) return []
    const { code, message } = toMeshError(error)
    return { peerId, name: nameOf(deps, peerId), code, message }
  })
}

function describe(failed: readonly FailedAttempt[]): string {
  return failed.map((attempt) => `${attempt.name}: ${attempt.message} (${attempt.code})`).join('; ')
}

/** Returns one error code that summarises the failures of all peers. */
function combinedCode(failed: readonly FailedAttempt[]): MeshError['code'] {
  // The refusal of an engine without transactions says nothing about the other peers.
  const able = failed.filter(({ code }) => code !== 'ERR_TRANSACTION_UNSUPPORTED')
  if (able.length === 0) return 'ERR_TRANSACTION_UNSUPPORTED'
  const isEvery = (wanted: string): boolean => able.every(({ code }) => code === wanted)
  if (isEvery('ERR_OVERLOADED')) return 'ERR_OVERLOADED'
  if (isEvery('ERR_NOT_PRIMARY')) return 'ERR_NO_PRIMARY'
  return isEvery('ERR_QUORUM_LOST') ? 'ERR_QUORUM_LOST' : 'ERR_NO_HEALTHY_PEER'
}

export function nameOf({ self, peerName }: PlacementDeps, peerId: string): string {
  return peerId === self.peerId ? self.name : peerName(peerId)
}
