/** Draws the figures. */
import { drawTable } from '../../../src/cli/output/table.ts'
import { plainOutput } from '../../lab/figures.ts'
import type { Outcome, Trace } from './events.ts'
import { nameOf, type Row, summaryOf } from './figures.ts'
import { awayShare, bySecond, type Sample, timeAt } from './samples.ts'

export function drawRows(rows: readonly Row[]): string {
  const times = ['through node', 'idle copy', 'not forwarded']
  const table = draw(
    ['event', ...times, 'away %', 'left s', 'back s', 'swings', 'CPU ms', 'all medians'],
    rows.map((row) => {
      const figures = summaryOf(row)
      return [
        nameOf(row),
        pair(figures.medianMs, figures.p95Ms),
        pair(figures.bestMedianMs, figures.bestP95Ms),
        pair(figures.localMedianMs, figures.localP95Ms),
        show(figures.awayPercent),
        show(figures.leftSeconds, 1),
        show(figures.backSeconds, 1),
        show(figures.swings),
        show(figures.cpuPerReadMs, 1),
        row.rounds.map(({ medianMs }) => show(medianMs)).join(', '),
      ]
    }),
  )
  return `Times are median / 95th percentile in ms. CPU is the entry node's, for each read.\n${table}`
}

/** Draws each second from the start of an event until the reads are back. */
export function drawSeconds({ mesh, best, local }: Outcome): string {
  const toMs = Math.max(...mesh.samples.map(({ dueMs }) => dueMs), mesh.toMs)
  const [bests, locals] = [best, local].map(
    (trace?: Trace) => trace && bySecond(trace.samples, trace),
  )
  const times = (reads: readonly Sample[] = []): string =>
    pair(timeAt(reads, 0.5), timeAt(reads, 0.95))
  return draw(
    ['second', 'reads', 'away %', 'through node', 'idle copy', 'not forwarded'],
    bySecond(mesh.samples, { ...mesh, toMs }).map((reads, second) => [
      `${second}`,
      `${reads.length}`,
      show(100 * awayShare(reads)),
      times(reads),
      times(bests?.[second]),
      times(locals?.[second]),
    ]),
  )
}

export function draw([first = '', ...titles]: readonly string[], cells: string[][]): string {
  const columns = titles.map((title) => ({ title, align: 'right' as const }))
  return drawTable([{ title: first }, ...columns], cells, plainOutput)
}

export function pair(medianMs = NaN, p95Ms = NaN): string {
  return Number.isNaN(medianMs) ? '' : `${show(medianMs)} / ${show(p95Ms)}`
}

export function show(value = NaN, digits = 0): string {
  if (Number.isNaN(value)) return ''
  return value === Infinity ? 'never' : value.toFixed(digits)
}
