/** The figures of an event, and their targets. Each missed target fails `--check`. */
import { medianOf } from '../../sim/statistics.ts'
import { type Sample, type Span, timeAt, within } from '../spike/samples.ts'
import type { Engine } from '../spike/site.ts'
import { showFigure, type Verdict } from '../verdict.ts'
import { isThroughNode, type Way } from './clients.ts'
import { type EventName, hasSpare } from './events.ts'
import type { CopyName } from './site.ts'

/** A node has this long to notice an event. Percentiles and shares count from then on. */
export const NOTICE_MS = 2_000
const LONGEST_MS = 3_000
const P95_RATIO = 3
const P95_MARGIN_MS = 50
const FLOOD_RATIO = 0.9
const PRIMARY_PERCENT = 50
/** The share of fewer moved reads says too little. */
const MOVED_MIN = 10
const BEFORE_PERCENT_MIN = 10

/** The reads of one way, from shortly before an event until after it. */
export interface Trace {
  readonly samples: Sample[]
  /** The copy that answered each read that did not fail. */
  readonly answers: Array<{ readonly sentMs: number; readonly copy: CopyName }>
}

/** Times are those of the reads that were answered. */
export interface Figures extends Readonly<Record<`${CopyName}Percent`, number>> {
  readonly medianMs: number
  readonly p95Ms: number
  readonly longestMs: number
  readonly errors: number
  readonly perSecond: number
  /** The primary's share of the reads that the sick copy did not answer; 0 if those are few. */
  readonly movedToPrimaryPercent: number
  /** The sick copy's share before the event. An event says little about a way that avoids it. */
  readonly beforePercent: number
}

export interface Row {
  readonly engine: Engine
  readonly event: EventName | 'calm'
  readonly way: Way
  readonly rounds: Figures[]
}

export function figuresOf({ samples, answers }: Trace, { fromMs, toMs }: Span): Figures {
  const noticed = { fromMs: fromMs + NOTICE_MS, toMs }
  const isNoticed = (atMs: number): boolean => atMs >= noticed.fromMs && atMs < toMs
  const answered = samples.filter(({ error }) => error === undefined)
  const during = answers.filter(({ sentMs }) => isNoticed(sentMs))
  const before = answers.filter(({ sentMs }) => sentMs < fromMs)
  const moved = during.filter(({ copy }) => copy !== 'sick')
  const ended = answered.filter(({ dueMs, tookMs }) => isNoticed(dueMs + tookMs))
  return {
    medianMs: timeAt(within(answered, noticed), 0.5),
    p95Ms: timeAt(within(answered, noticed), 0.95),
    longestMs: timeAt(answered, 1),
    errors: samples.length - answered.length,
    perSecond: (1000 * ended.length) / (toMs - noticed.fromMs),
    primaryPercent: percentAt('primary', during),
    sickPercent: percentAt('sick', during),
    sparePercent: percentAt('spare', during),
    movedToPrimaryPercent: moved.length < MOVED_MIN ? 0 : percentAt('primary', moved),
    beforePercent: percentAt('sick', before),
  }
}

/** Returns medians, but the sum of the errors, of which no round may have any. */
export function summaryOf({ rounds }: Row): Figures {
  const names = Object.keys(rounds[0] ?? {}) as Array<keyof Figures>
  const entries = names.map((name) => {
    const values = rounds.map((round) => round[name])
    if (name === 'errors') return [name, values.reduce((sum, value) => sum + value)]
    return [name, medianOf(values.filter((value) => !Number.isNaN(value)))]
  })
  return Object.fromEntries(entries) as Figures
}

/** Judges the ways through a node, by the calm times and the direct reads of the same run. */
export function judgeRows(rows: readonly Row[]): Verdict[] {
  return rows.flatMap((row) => {
    const { engine, event, way } = row
    if (event === 'calm' || !isThroughNode(way)) return []
    const find = (otherEvent: Row['event'], otherWay: Way): Figures | undefined =>
      rows
        .filter((one) => one.engine === engine && one.event === otherEvent && one.way === otherWay)
        .map(summaryOf)[0]
    const { errors, longestMs, p95Ms, perSecond, movedToPrimaryPercent, beforePercent } =
      summaryOf(row)
    const doubt = beforePercent < BEFORE_PERCENT_MIN ? ' (avoided the sick copy already)' : ''
    const name = `${engine} ${event} ${way}${doubt}`
    const verdict = (what: string, value: number, side: 'most' | 'least', bound: number) => ({
      text: `${name}, ${what}: ${showFigure(value)}, at ${side} ${showFigure(bound)}`,
      isLoss: !(side === 'most' ? value <= bound : value >= bound),
    })
    const failed = verdict('failed reads', errors, 'most', 0)
    if (event === 'flood') {
      const ratio = perSecond / (find('flood', 'direct')?.perSecond ?? NaN)
      return [failed, verdict('rate, to an even spread', ratio, 'least', FLOOD_RATIO)]
    }
    const calmMs = find('calm', way)?.p95Ms ?? NaN
    return [
      failed,
      verdict('longest read, ms', longestMs, 'most', LONGEST_MS),
      verdict('95 %, ms', p95Ms, 'most', P95_RATIO * calmMs + P95_MARGIN_MS),
      ...(hasSpare(event)
        ? [verdict('moved reads at the primary, %', movedToPrimaryPercent, 'most', PRIMARY_PERCENT)]
        : []),
    ]
  })
}

function percentAt(copy: CopyName, answers: Trace['answers']): number {
  return (100 * answers.filter((answer) => answer.copy === copy).length) / answers.length
}
