/**
 * Decides whether a request runs again, and where. Queries, transactions and the sessions of
 * PostgreSQL clients all ask here.
 *
 * A request tries its copies in rounds. A round ends when no copy is left, and the next one begins
 * after a wait. One budget covers all rounds.
 */

/** The ways in which an attempt leaves a request without its answer. */
export type OutcomeKind =
  /** The statement's own error, which every copy would give. */
  | 'failed'
  /** The copy does not take such a request. A wait would not change that. */
  | 'refused'
  | 'busy'
  /** The copy is down or stopping, or is not the primary. */
  | 'absent'
  | 'unreachable'
  /** The copy lacks commits that the request must see. */
  | 'behind'
  /** The read is so long or large that its replica might cancel it. */
  | 'long'
  /** The replica has stopped answering. */
  | 'stalled'
  /** It is time to hedge. The attempt stays open. */
  | 'slow'
  /** The peer answers no pings. The attempt stays open. */
  | 'silent'
  /** The read was given up, because it took far longer than usual. */
  | 'late'
  /** The copy failed the read by a fault of its own, such as a damaged file. */
  | 'faulty'
  /** The copy ended the request for a reason of its own, such as a shutdown. */
  | 'ended'
  /** The connection broke without a word. */
  | 'lost'
  /** The server's process died while it ran the request. */
  | 'crashed'

export interface Outcome {
  readonly kind: OutcomeKind
  readonly peerId: string
  /** False if the copy vouches that the attempt has had no effect. */
  readonly mayHaveRun?: boolean
  /** The copy was told to take the request in spite of its load. */
  readonly isLastResort?: boolean
}

/** The facts that decide whether it pays to wait for another round. */
export interface Prospects {
  readonly nowMs: number
  readonly startedMs: number
  /** Later waits would keep the error from reaching the client in time. */
  readonly untilMs: number
  /** The end of all waits at a node that shuts down; otherwise Infinity. */
  readonly stopsAtMs: number
  /** The time that the last round took. */
  readonly roundMs: number
  readonly needsPrimary: boolean
  /** Whether a suitable copy has announced that it restarts. */
  readonly isReturning: boolean
  /** Whether the request may wait for a copy that lacks commits. */
  readonly mayCatchUp: boolean
  /** The waits after broken connections so far; null if the request must not be sent again. */
  readonly reconnects: { readonly count: number; readonly sinceMs: number } | null
}

export interface Situation {
  /** The runs of earlier rounds. */
  readonly earlier: readonly Outcome[]
  readonly round: readonly Outcome[]
  /** Whether the request may run again after it may have run. */
  readonly mayRepeat: boolean
  /** The copies that could take the request, in the router's order. */
  readonly copies: readonly string[]
  readonly isPrimary: (peerId: string) => boolean
  /** This node's PeerId. */
  readonly here?: string
  /** Whether the peers must take the request even if they are overloaded. */
  readonly hasNoBetter?: boolean
  /** Set while attempts are open: `silent` if all are at silent peers. */
  readonly open?: 'running' | 'silent' | undefined
  readonly isOverdue?: boolean
  /** Set if the node has no token for the `cost` of the step that it would otherwise take. */
  readonly isThrottled?: boolean
  /** Absent if the request must not wait. */
  readonly prospects?: (() => Prospects) | undefined
}

export type Awaited = 'primary' | 'copy' | 'connection' | 'commits'
/** `own`: the last error stands. `ambiguous`: it may have written. `spent`: by its budget. */
export type Failure = 'own' | 'ambiguous' | 'spent' | 'stopping' | 'nowhere'

export type Step = { readonly cost?: 'retry' | 'hedge' } & (
  | { readonly kind: 'try'; readonly peerId: string; readonly isLastResort: boolean }
  | { readonly kind: 'wait'; readonly for: 'answer' }
  | { readonly kind: 'wait'; readonly for: Awaited; readonly untilMs: number }
  | { readonly kind: 'fail'; readonly why: Failure }
)

/** The budget of a request. It may itself be what breaks connections and crashes servers. */
export const LOSSES_MAX = 2
export const RUNS_MAX = 3
/** The longest wait for a primary, or for a copy that has the required commits. */
export const PRIMARY_WAIT_MS = 60_000
const RETURN_POLL_MS = 50
const CATCH_UP_PAUSE_MS = 100
/** The pause doubles each time. Reconnecting may take only a share of the request's time. */
const RECONNECT = { firstPauseMs: 50, msMax: 3_000, timeRatio: 0.25 } as const

type Test = (outcome: Outcome) => boolean
const oneOf =
  (...kinds: OutcomeKind[]): Test =>
  ({ kind }) =>
    kinds.includes(kind)

export const isRun = oneOf('late', 'faulty', 'ended', 'lost', 'crashed')
export const isLoss = oneOf('lost', 'crashed')
export const isCrash = oneOf('crashed')
/** After these, the primary is the best next copy. */
export const isDetour = oneOf('behind', 'long', 'stalled')
export const isDenial = oneOf('refused', 'busy')
export const isGone = oneOf('absent', 'unreachable', 'ended', 'lost', 'crashed')
const isBreak = oneOf('unreachable', 'lost')

const WAIT_FOR_ANSWER: Step = { kind: 'wait', for: 'answer' }
const fail = (why: Failure): Step => ({ kind: 'fail', why })

type Row = (at: Situation, all: readonly Outcome[], last: Outcome | undefined) => Step | false

/** The first row that gives a step decides. */
const ROWS: readonly Row[] = [
  (_, __, last) => last?.kind === 'failed' && fail('own'),
  (at, all) => !at.mayRepeat && all.some((one) => one.mayHaveRun === true) && fail('ambiguous'),
  (at, _, last) => at.open === 'running' && last?.kind !== 'slow' && WAIT_FOR_ANSWER,
  (at, all) => isSpent(all) && (at.open === undefined ? fail('spent') : WAIT_FOR_ANSWER),
  // The silent copy may be crashing as well.
  (at, all) => at.open === 'silent' && all.some(isCrash) && fail('spent'),
  (at, all, last) => last?.kind === 'slow' && (hedge(at, all) || WAIT_FOR_ANSWER),
  failOver,
  insist,
  (at) => at.open !== undefined && WAIT_FOR_ANSWER,
  (_, all) => all.some(isCrash) && fail('spent'),
  waitForRound,
]

export function nextStep(at: Situation): Step {
  const all = at.earlier.length === 0 ? at.round : [...at.earlier, ...at.round]
  const [first] = at.copies
  if (all.length === 0 && at.open === undefined && first !== undefined)
    return { kind: 'try', peerId: first, isLastResort: at.hasNoBetter === true }
  for (const row of ROWS) {
    const step = row(at, all, at.round.at(-1))
    if (step !== false) return step
  }
  return fail('nowhere')
}

function isSpent(all: readonly Outcome[]): boolean {
  return all.filter(isLoss).length >= LOSSES_MAX || all.filter(isRun).length >= RUNS_MAX
}

/** A read that has crashed a replica would also crash the primary. */
function allowed({ copies, isPrimary, isOverdue }: Situation, all: readonly Outcome[]): string[] {
  const sparesPrimary = all.some(isCrash)
  return isOverdue === true ? [] : copies.filter((one) => !(sparesPrimary && isPrimary(one)))
}

function untried(at: Situation, all: readonly Outcome[]): string[] {
  return allowed(at, all).filter((one) => !at.round.some(({ peerId }) => peerId === one))
}

function hedge(at: Situation, all: readonly Outcome[]): Step | false {
  const peerId = untried(at, all).find((one) => one !== at.here)
  if (peerId === undefined || at.hasNoBetter === true || at.isThrottled === true) return false
  return { kind: 'try', peerId, isLastResort: false, cost: 'hedge' }
}

/** A move from one peer to the next takes a token, so that retries cannot flood the mesh. */
function failOver(at: Situation, all: readonly Outcome[], last?: Outcome): Step | false {
  const { here, hasNoBetter: isLastResort = false } = at
  const hasFailed = last !== undefined && last.peerId !== here && (isGone(last) || isDenial(last))
  const isFree = (peerId: string): boolean => !hasFailed || isLastResort || peerId === here
  const peerId = untried(at, all).find((one) => at.isThrottled !== true || isFree(one))
  if (peerId === undefined) return false
  return { kind: 'try', peerId, isLastResort, ...(!isFree(peerId) && { cost: 'retry' }) }
}

/** A copy's queue is better than an error. */
function insist(at: Situation, all: readonly Outcome[]): Step | false {
  const copies = allowed(at, all)
  const peerId = copies.find((copy) => {
    const latest = at.round.findLast((one) => one.peerId === copy)
    if (latest === undefined || latest.isLastResort === true) return false
    return latest.kind === 'late' || (latest.kind === 'busy' && !copies.includes(at.here ?? ''))
  })
  return peerId !== undefined && { kind: 'try', peerId, isLastResort: true }
}

function waitForRound(at: Situation, _: unknown, last?: Outcome): Step | false {
  if (at.prospects === undefined || last === undefined) return false
  if (last.peerId === at.here && isDenial(last)) return false
  const prospects = at.prospects()
  const step = expected(at, last, prospects)
  if (step === false) return false
  const { nowMs, stopsAtMs } = prospects
  if (nowMs >= stopsAtMs) return fail('stopping')
  return { ...step, kind: 'wait', untilMs: Math.min(step.untilMs, stopsAtMs) }
}

function expected(
  { round, here, isThrottled }: Situation,
  last: Outcome,
  { nowMs, startedMs, untilMs, reconnects, ...prospects }: Prospects,
): { readonly for: Awaited; readonly untilMs: number; readonly cost?: 'retry' } | false {
  const giveUpMs = Math.min(untilMs, startedMs + PRIMARY_WAIT_MS)
  const isMissing = round.some(isGone)
  if (isMissing && prospects.needsPrimary && nowMs < giveUpMs)
    return { for: 'primary', untilMs: giveUpMs }
  if (isMissing && prospects.isReturning && nowMs + RETURN_POLL_MS < untilMs)
    return { for: 'copy', untilMs: nowMs + RETURN_POLL_MS }
  // The copy is often fine: a restarting node replaces its connections, and networks drop some.
  const hasBroken = round.some(isBreak) && round.every(({ peerId }) => peerId !== here)
  if (hasBroken && reconnects !== null && isThrottled !== true) {
    const { count, sinceMs } = reconnects
    const nextMs = nowMs + RECONNECT.firstPauseMs * 2 ** count
    if (nextMs - sinceMs <= Math.min(RECONNECT.msMax, RECONNECT.timeRatio * (untilMs - sinceMs)))
      return { for: 'connection', untilMs: nextMs, cost: 'retry' }
  }
  // During a failover, a copy that is behind may be about to become the primary.
  const nextMs = nowMs + CATCH_UP_PAUSE_MS
  const mayCatchUp = prospects.mayCatchUp && round.some(isDetour) && !isDenial(last)
  return mayCatchUp && nextMs + prospects.roundMs < giveUpMs && { for: 'commits', untilMs: nextMs }
}
