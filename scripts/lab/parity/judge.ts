/** Compares the two runs of a day. */
import { type Answer, type FaultPeriod, type Period, REPLICAS, type Transcript } from './events.ts'

export const MOVED_PERCENT_MIN = 50
/** The time that a node gets to notice that a replica is well again. */
const NOTICE_MS = 1000
const WINDOW_MS = 10_000
/** Fewer reads in a window say too little. */
const WINDOW_READS_MIN = 20
/** Each of these kinds is judged by itself, too, because all its short reads can move. */
const MOVABLE = /^(?:page: reads|prepared|driver|migrated|uneven)/
const WRITE = /^(INSERT|UPDATE|CREATE|ALTER|TRUNCATE)/

export interface Run {
  readonly visits: Transcript
  readonly tables: Readonly<Record<string, string>>
}

export interface Evidence {
  readonly direct: Run
  readonly relayed: Run
  readonly faults: readonly FaultPeriod[]
  readonly conflicts: number
  /** 'none' if both runs were direct. */
  readonly node: 'running' | 'ended' | 'none'
  readonly addedLimitMs: number
  readonly windowPercentMin: number
}

export interface Finding {
  readonly kind: string
  readonly problem: string
  readonly fault: string
  readonly example: readonly string[]
}

export interface Share {
  moved: number
  of: number
}

export interface Judgement {
  readonly statements: number
  /** Shares count only reads that ran while a replica was well. */
  readonly shortReads: Share
  readonly readsByWork: ReadonlyMap<string, Share>
  /** The shares in each window, of all short reads and of each kind that can move. */
  readonly windows: ReadonlyMap<string, Share>
  readonly findings: readonly Finding[]
  /** The broken rules. The day passes if there are none. */
  readonly violations: readonly string[]
}

const overlaps = (a: Period, b: Period): boolean => a.fromMs <= b.toMs && b.fromMs <= a.toMs
const lengthMs = ({ fromMs, toMs }: Period): number => Math.round(toMs - fromMs)
export const answersOf = ({ visits }: Run): Answer[] =>
  [...visits.values()].flatMap(({ answers }) => answers)

function faultsDuring(faults: readonly FaultPeriod[], { fromMs, toMs }: Period): FaultPeriod[] {
  return faults.filter((fault) => overlaps(fault, { fromMs: fromMs - NOTICE_MS, toMs }))
}

export function judge(evidence: Evidence): Judgement {
  const { direct, relayed, node } = evidence
  const findings = compare(evidence)
  const shares = countMoves(evidence)
  const { moved, of } = shares.shortReads
  const tables = Object.keys({ ...direct.tables, ...relayed.tables }).filter(
    (name) => direct.tables[name] !== relayed.tables[name],
  )
  const odd = answersOf(direct).find((one) => one.error !== null && !one.isErrorExpected)
  const violations: string[] = []
  if (findings.length > 0) violations.push(`${findings.length} answers differ or are late`)
  if (tables.length > 0) violations.push(`the final tables differ: ${tables.join(', ')}`)
  if (direct.visits.size !== relayed.visits.size)
    violations.push(
      `clients made ${relayed.visits.size} visits, and ${direct.visits.size} directly`,
    )
  if (node !== 'none' && (of === 0 || 100 * moved < MOVED_PERCENT_MIN * of))
    violations.push(`only ${moved} of ${of} short reads moved while a replica was well`)
  for (const [window, share] of node === 'none' ? [] : shares.windows)
    if (100 * share.moved < evidence.windowPercentMin * share.of)
      violations.push(`${window}: only ${share.moved} of ${share.of} moved`)
  if (node === 'ended') violations.push('the node ended')
  if (evidence.conflicts === 0) violations.push('the lab caused no recovery conflict')
  if (odd !== undefined) violations.push(`the direct run failed: ${odd.sql}: ${odd.error}`)
  return { statements: answersOf(relayed).length, ...shares, findings, violations }
}

/** Reports only the first changed answer of a visit, because the others follow from it. */
function compare({ direct, relayed, faults, addedLimitMs }: Evidence): Finding[] {
  const findings: Finding[] = []
  const directReads = answersOf(direct).filter(({ isShortRead }) => isShortRead)
  const failedWriters = new Set<string>()
  for (const [key, { client, kind, answers }] of relayed.visits) {
    for (const [index, expected] of direct.visits.get(key)?.answers.entries() ?? []) {
      const answer = answers[index] ?? { ...expected, text: 'nothing', error: 'no answer' }
      const add = (problem: string): void => {
        const period = { fromMs: (answers[0] ?? answer).fromMs, toMs: answer.toMs }
        const kinds = faultsDuring(faults, period).map((fault) => fault.kind)
        const example = [
          `${key}, at ${(answer.fromMs / 1000).toFixed(1)} s`,
          ...answers.slice(0, index + 1).map((one) => `> ${one.sql}${placeOf(one)}`),
          `directly (${lengthMs(expected)} ms): ${expected.text}`,
          `the node (${lengthMs(answer)} ms): ${answer.text}`,
        ]
        findings.push({ kind, problem, fault: kinds.sort().join(' + ') || 'no fault', example })
      }
      if (answer.text !== expected.text) {
        const cause = failedWriters.has(client) ? ', perhaps by an earlier failed write' : ''
        add(answer.error ?? `changed answer${cause}`)
        if (answer.error !== null && answers.some(({ sql }) => WRITE.test(sql)))
          failedWriters.add(client)
        break
      }
      const isLateBeside = (other: Answer): boolean =>
        lengthMs(answer) - lengthMs(other) >= addedLimitMs
      if (!answer.isShortRead || !isLateBeside(expected)) continue
      // If direct reads were slow at the same moment, the machine stalled and not the node.
      if (directReads.filter((read) => overlaps(read, answer)).every(isLateBeside))
        add(`a short read took over ${addedLimitMs / 1000} s more than directly`)
    }
  }
  return findings
}

function placeOf({ hasMoved }: Answer): string {
  if (hasMoved === null) return ''
  return hasMoved ? ' -- at a replica' : ' -- at the primary'
}

function countMoves({
  relayed,
  faults,
}: Evidence): Pick<Judgement, 'shortReads' | 'readsByWork' | 'windows'> {
  const shortReads: Share = { moved: 0, of: 0 }
  const readsByWork = new Map<string, Share>()
  const windows = new Map<string, Share>()
  for (const { kind, answers } of relayed.visits.values()) {
    const work = kind.replace(/:.*/, '')
    for (const answer of answers) {
      const unwell = new Set(faultsDuring(faults, answer).map(({ replica }) => replica))
      if (answer.hasMoved === null || unwell.size === REPLICAS.length) continue
      const shares = [shareIn(readsByWork, work)]
      const from = (Math.floor(answer.fromMs / WINDOW_MS) * WINDOW_MS) / 1000
      if (answer.isShortRead) shares.push(shortReads, shareIn(windows, `all from ${from} s`))
      if (answer.isShortRead && MOVABLE.test(kind))
        shares.push(shareIn(windows, `${kind}, from ${from} s`))
      for (const share of shares) {
        share.of++
        if (answer.hasMoved) share.moved++
      }
    }
  }
  for (const [window, { of }] of windows) if (of < WINDOW_READS_MIN) windows.delete(window)
  return { shortReads, readsByWork, windows }
}

function shareIn(shares: Map<string, Share>, key: string): Share {
  if (!shares.has(key)) shares.set(key, { moved: 0, of: 0 })
  return shares.get(key) as Share
}
