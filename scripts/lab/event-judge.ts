/**
 * Compares what nodes report about membership with what really happened to them. The simulation
 * and the labs tell the judge each fault that they cause, and each event that a node reports.
 *
 * A report is wrong if it is false, if it repeats the node's last report on that subject, or if it
 * is missing. A suspicion is never false: it only says that an answer is overdue.
 */

/** `impaired`: some packets from or to the host are lost or held up. */
export type Fault = 'killed' | 'left' | 'frozen' | 'impaired'

/** The kinds of report about another host, by subject. A node's last one of each subject stands. */
const SUBJECTS = {
  joined: 'state',
  readmitted: 'state',
  suspected: 'state',
  refuted: 'state',
  failed: 'state',
  returning: 'state',
  left: 'state',
  flapping: 'flaps',
  settled: 'flaps',
  'path-degraded': 'path',
  'path-restored': 'path',
  detour: 'route',
  relayed: 'route',
  unreachable: 'route',
  direct: 'route',
} as const

export type Claim =
  | {
      readonly what: keyof typeof SUBJECTS
      readonly about: number
      /** Two reports of one kind are no repetition if this differs, such as the relay. */
      readonly detail?: string
      /** The length of a probation. */
      readonly forMs?: number
    }
  | { readonly what: 'stalled'; readonly forMs: number }
  | { readonly what: 'quorum-lost' | 'probation-over' | 'joined-through' }

export type Report = Claim & { readonly atMs: number; readonly by: number }
type MemberReport = Extract<Report, { about: number }>

/** Greatest age of what a node says that it has seen itself. */
const FRESH_MS = 1_000
/** Greatest age of news that a node may pass on: other nodes need this long to notice a fault. */
const NEWS_MS = 30_000
/** An absence of this length must restart a probation. */
const UNWELL_MS = 15_000
const PROBATION_MS_MAX = 60_000
/** A freeze of this length must be reported, with a length that is right within STALL_ERROR_MS. */
const STALL_MS = 5_000
const STALL_ERROR_MS = 2_000
/** Time within which a due report must appear. */
const PROMPT_MS = 10_000

const AWAY: readonly Fault[] = ['killed', 'left', 'frozen']
const ANY: readonly Fault[] = [...AWAY, 'impaired']

interface Span {
  readonly fault: Fault
  readonly fromMs: number
  untilMs: number
}

/** One process on a host. */
interface Life {
  readonly host: number
  readonly fromMs: number
  readonly reports: Report[]
  /** The reports about other hosts, by subject and host. */
  readonly histories: Map<string, MemberReport[]>
}

export class EventJudge {
  readonly #spans = new Map<number, Span[]>()
  readonly #lives: Life[] = []
  readonly #current = new Map<number, Life>()

  noteStart(atMs: number, host: number): void {
    for (const fault of AWAY) this.noteFault(atMs, host, fault, false)
    const life: Life = { host, fromMs: atMs, reports: [], histories: new Map() }
    this.#lives.push(life)
    this.#current.set(host, life)
  }

  /** Begins or ends a fault. Does nothing if the host is in that condition already. */
  noteFault(atMs: number, host: number, fault: Fault, isPresent = true): void {
    const spans = this.#spans.get(host) ?? []
    const open = spans.findLast((span) => span.fault === fault && span.untilMs === Infinity)
    if (open !== undefined && !isPresent) open.untilMs = atMs
    if (open === undefined && isPresent)
      this.#spans.set(host, [...spans, { fault, fromMs: atMs, untilMs: Infinity }])
  }

  noteReport(report: Report): void {
    const life = this.#current.get(report.by)
    if (life === undefined) return
    if (!('about' in report)) {
      life.reports.push(report)
      return
    }
    const key = `${SUBJECTS[report.what]} ${report.about}`
    const history = life.histories.get(key)
    if (history === undefined) life.histories.set(key, [report])
    else history.push(report)
  }

  /** Describes each wrong report so far. */
  findings(nowMs: number): string[] {
    const found: string[] = []
    const add = (report: Report, problem: string | null): void => {
      const about = 'about' in report ? ` of host ${report.about}` : ''
      const when = (report.atMs / 1000).toFixed(1)
      if (problem !== null)
        found.push(`host ${report.by} said "${report.what}"${about} at ${when} s: ${problem}`)
    }
    for (const life of this.#lives) {
      for (const history of life.histories.values())
        for (const [at, report] of history.entries()) {
          add(report, this.#judgeMember(life, report, history[at - 1]))
          add(report, this.#judgeDelay(report, history[at + 1]?.atMs ?? nowMs))
        }
      for (const report of life.reports) add(report, this.#judgeOwn(life, report, nowMs))
      found.push(...this.#judgeStalls(life, nowMs))
    }
    return found
  }

  #judgeMember(life: Life, report: MemberReport, before: MemberReport | undefined): string | null {
    const { what, about, by, atMs } = report
    if (before?.what === what && before.detail === report.detail) return 'it had said so already'
    const newsMs = this.#earliestMs(by, atMs, NEWS_MS)
    const isExplained = (faults: readonly Fault[]): boolean =>
      this.#had(about, faults, newsMs, atMs) || this.#had(by, ['impaired'], newsMs, atMs)
    const awayProblem = (sinceMs: number): string | null =>
      this.#wasAwayThroughout(about, sinceMs, atMs) ? 'that host was down or frozen' : null
    const freshMs = this.#earliestMs(by, atMs, FRESH_MS, ['frozen'])
    switch (what) {
      case 'failed':
      case 'unreachable':
        return isExplained(ANY) ? null : 'that host was well'
      case 'left':
        return this.#had(about, ['left'], 0, atMs) ? null : 'that host had not left'
      case 'joined':
      case 'refuted':
        return awayProblem(newsMs)
      case 'returning': {
        const isFlapping = lastOf(life, `flaps ${about}`, atMs)?.what === 'flapping'
        // A new failure restarts a probation with the length that it had.
        const isRestarted = (life.histories.get(`state ${about}`) ?? []).some(
          (other) => other.atMs < atMs && other.forMs === report.forMs,
        )
        if ((report.forMs ?? 0) > PROBATION_MS_MAX && !isFlapping && !isRestarted)
          return `a probation of ${report.forMs} ms is too long without flapping`
        return awayProblem(newsMs)
      }
      case 'readmitted':
        return awayProblem(freshMs) ?? this.#judgeProbation(report, before?.atMs ?? atMs)
      case 'path-degraded':
      case 'detour':
        // A restart breaks the connections of a path, and a freeze its pings.
        if (!isExplained(what === 'detour' ? ANY : ['impaired'])) return 'the path was sound'
        return awayProblem(freshMs)
      case 'path-restored':
      case 'direct':
        return before === undefined ? 'it had reported no trouble' : awayProblem(freshMs)
      case 'relayed':
        return awayProblem(freshMs)
      case 'suspected':
      case 'flapping':
      case 'settled':
        return null
    }
  }

  #judgeProbation({ by, about, atMs }: MemberReport, sinceMs: number): string | null {
    if (this.#had(by, ANY, sinceMs, atMs)) return null
    const wasUnwell = this.#spansOf(about, AWAY).some(
      ({ fromMs, untilMs }) => Math.min(atMs, untilMs) - Math.max(sinceMs, fromMs) > UNWELL_MS,
    )
    return wasUnwell ? 'that host was down or frozen for long during its probation' : null
  }

  /** Finds a report of a broken path that stands for too long after the repair. */
  #judgeDelay({ what, by, about, atMs }: MemberReport, untilMs: number): string | null {
    if (what !== 'detour' && what !== 'unreachable') return null
    // The report of a host's failure or leave replaces that of its path.
    if ([by, about].some((host) => this.#had(host, ['killed', 'left'], atMs, untilMs))) return null
    const sinceMs = untilMs - PROMPT_MS
    const isSound = [by, about].every((host) => !this.#had(host, ANY, sinceMs, untilMs))
    return isSound && atMs < sinceMs ? `that stood ${PROMPT_MS / 1000} s after the repair` : null
  }

  #judgeOwn(life: Life, report: Report, nowMs: number): string | null {
    const { what, by, atMs } = report
    const others = [...this.#current.keys()].filter((host) => host !== by)
    if (what === 'quorum-lost') {
      const sinceMs = this.#earliestMs(by, atMs, NEWS_MS)
      const isMissing = (host: number): boolean =>
        this.#had(host, ANY, sinceMs, atMs) || keepsOut(life, host, atMs)
      const isExplained = this.#had(by, ['impaired'], sinceMs, atMs) || others.some(isMissing)
      return isExplained ? null : 'all other hosts were well'
    }
    if (what === 'probation-over') {
      const dueMs = atMs + STALL_MS
      const keeper = this.#lives.find(
        (other) =>
          other === this.#lifeAt(other.host, dueMs) &&
          // A host that was cut off may have declared a failure that the node has not heard of.
          !this.#had(other.host, ANY, atMs - PROBATION_MS_MAX, dueMs) &&
          keepsOut(other, by, atMs) &&
          keepsOut(other, by, dueMs),
      )
      const isFalse = keeper !== undefined && dueMs <= nowMs && !this.#had(by, ANY, atMs + 1, dueMs)
      return isFalse ? `host ${keeper.host} still kept it out` : null
    }
    const before = life.reports.slice(0, life.reports.indexOf(report))
    const isRepeated =
      what === 'joined-through' &&
      before.some((other) => other.what === what && atMs - other.atMs < FRESH_MS)
    return isRepeated ? 'it had said so already' : null
  }

  /** A stall without a freeze is no finding: a busy machine causes those, too. */
  #judgeStalls(life: Life, nowMs: number): string[] {
    const { host, reports } = life
    return this.#spansOf(host, ['frozen']).flatMap(({ fromMs, untilMs }) => {
      const frozenMs = untilMs - fromMs
      const dueMs = untilMs + FRESH_MS
      if (frozenMs < STALL_MS || dueMs > nowMs || this.#lifeAt(host, fromMs) !== life) return []
      const isExcused =
        this.#lifeAt(host, dueMs) !== life || this.#had(host, AWAY, untilMs + 1, dueMs)
      const isRight = (report: Report): boolean =>
        report.what === 'stalled' &&
        report.atMs >= untilMs &&
        report.atMs <= dueMs &&
        Math.abs(report.forMs - frozenMs) < STALL_ERROR_MS
      const count = reports.filter(isRight).length
      if (count === 1 || isExcused) return []
      const stall = `${Math.round(frozenMs)} ms until ${(untilMs / 1000).toFixed(1)} s`
      return `host ${host} reported its stall of ${stall} ${count} times`
    })
  }

  /** Goes back by `ageMs`, and further by the time in which the host could not hear news. */
  #earliestMs(host: number, atMs: number, ageMs: number, faults = ANY): number {
    let sinceMs = atMs - ageMs
    for (const { fromMs, untilMs } of this.#spansOf(host, faults).toReversed())
      if (fromMs <= atMs && untilMs >= sinceMs) sinceMs = Math.min(sinceMs, fromMs - ageMs)
    return sinceMs
  }

  #wasAwayThroughout(host: number, sinceMs: number, atMs: number): boolean {
    // A leaving process still answers for a moment.
    return this.#spansOf(host, AWAY).some(
      ({ fault, fromMs, untilMs }) =>
        fromMs + (fault === 'left' ? PROMPT_MS : 0) <= sinceMs && untilMs > atMs,
    )
  }

  #had(host: number, faults: readonly Fault[], sinceMs: number, atMs: number): boolean {
    return this.#spansOf(host, faults).some(
      ({ fromMs, untilMs }) => fromMs <= atMs && untilMs >= sinceMs,
    )
  }

  #spansOf(host: number, faults: readonly Fault[]): Span[] {
    return (this.#spans.get(host) ?? []).filter(({ fault }) => faults.includes(fault))
  }

  #lifeAt(host: number, atMs: number): Life | undefined {
    return this.#lives.findLast((life) => life.host === host && life.fromMs <= atMs)
  }
}

function lastOf(life: Life, key: string, atMs: number): MemberReport | undefined {
  return life.histories.get(key)?.findLast((report) => report.atMs <= atMs)
}

function keepsOut(life: Life, host: number, atMs: number): boolean {
  const what = lastOf(life, `state ${host}`, atMs)?.what
  return what === 'failed' || what === 'returning'
}

/** Translates a member event. Returns null for one that claims nothing, such as a new record. */
export function claimOfEvent(
  { type, reason }: { readonly type: string; readonly reason: string },
  about: number,
): Claim | null {
  const what = type.replace(/^member-/, '')
  if (!(what in SUBJECTS) || reason.startsWith('is still on probation')) return null
  if (reason.startsWith('was well throughout')) return { what: 'readmitted', about }
  const seconds = /well for ([\d.]+) s/.exec(reason)?.[1]
  return {
    what: what as keyof typeof SUBJECTS,
    about,
    ...(type === 'path-degraded' && { detail: reason }),
    ...(seconds !== undefined && { forMs: 1000 * Number(seconds) }),
  }
}
