/** The findings of each run beside their targets, as a table and as JSON. */
import type { TextOutput } from '../../../src/cli/context.ts'
import { drawTable } from '../../../src/cli/output/table.ts'
import type { Findings } from './judge.ts'

/** One figure with a target, and its name in the JSON. */
export type Figure = keyof Findings

export interface RunReport extends Findings {
  readonly run: string
  readonly title: string
  /** Statements that failed, by error code. */
  readonly failures: Readonly<Record<string, number>>
  readonly missed: readonly Figure[]
}

/** Figures that have to be 0 in every run. */
const zeros = [
  'failedReads',
  'wrongReads',
  'missingWrites',
  'repeatedWrites',
  'strayWrites',
] as const satisfies readonly Figure[]

/** Whether a miss of this figure is a fault on any machine, however slow. */
export function isWrongData(figure: Figure): boolean {
  return figure !== 'failedReads' && figure !== 'writesResumedMs'
}

/** `targetResumedMs`: null accepts any pause of writes that ends. */
export function missedFigures(findings: Findings, targetResumedMs: number | null): Figure[] {
  const isResumed = findings.writesResumedMs <= (targetResumedMs ?? Number.MAX_VALUE)
  return [
    ...zeros.filter((figure) => findings[figure] > 0),
    ...(isResumed ? [] : (['writesResumedMs'] as const)),
  ]
}

const columns = [
  { title: 'run' },
  { title: 'reads', align: 'right' },
  { title: 'failed', align: 'right' },
  { title: 'wrong', align: 'right' },
  { title: 'slowest', align: 'right' },
  { title: 'writes', align: 'right' },
  { title: 'failed', align: 'right' },
  { title: 'missing', align: 'right' },
  { title: 'twice', align: 'right' },
  { title: 'stray', align: 'right' },
  { title: 'go on after', align: 'right' },
  { title: 'verdict' },
] as const

export function drawReports(reports: readonly RunReport[]): string {
  const rows = reports.map((report) => [
    report.title,
    String(report.reads),
    String(report.failedReads),
    String(report.wrongReads),
    milliseconds(report.slowestReadMs),
    String(report.writes),
    String(report.failedWrites),
    String(report.missingWrites),
    String(report.repeatedWrites),
    String(report.strayWrites),
    milliseconds(report.writesResumedMs),
    report.missed.length === 0 ? 'met' : 'MISSED',
  ])
  return drawTable(columns, rows, plainOutput)
}

export function milliseconds(value: number): string {
  return Number.isFinite(value) ? `${Math.round(value)} ms` : 'never'
}

/** A table goes into files and logs, so it is never coloured. */
export const plainOutput: Pick<TextOutput, 'isTerminal' | 'columns' | 'style'> = {
  isTerminal: false,
  columns: () => 80,
  style: (_style, value) => value,
}
