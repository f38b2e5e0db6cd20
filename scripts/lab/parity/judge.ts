/** Compares the two runs of a day. */
import { type Answer, type FaultPeriod, type Period, REPLICAS, type Transcript } from './events.ts'

export const MOVED_PERCENT_MIN = 50
/** The time that a node gets to notice that a replica is well again. */
const NOTICE_MS = 1000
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

function countMoves({ relayed, faults }: Evidence): Pick<Judgement, 'shortReads' | 'readsByWork'> {
  const shortReads: Share = { moved: 0, of: 0 }
  const readsByWork = new Map<string, Share>()
  for (const { kind, answers } of relayed.visits.values()) {
    const work = kind.replace(/:.*/, '')
    for (const answer of answers) {
      const unwell = new Set(faultsDuring(faults, answer).map(({ replica }) => replica))
      if (answer.hasMoved === null || unwell.size === REPLICAS.length) continue
      const ofWork = readsByWork.get(work) ?? { moved: 0, of: 0 }
      readsByWork.set(work, ofWork)
      for (const share of answer.isShortRead ? [ofWork, shortReads] : [ofWork]) {
        share.of++
        if (answer.hasMoved) share.moved++
      }
    }
  }
  return { shortReads, readsByWork }
}
