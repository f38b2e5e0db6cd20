/** Draws the figures. */
import { drawTable } from '../../../src/cli/output/table.ts'
import { plainOutput } from '../../lab/figures.ts'
import type { Outcome, Trace } from './events.ts'
import { nameOf, type Row, summaryOf } from './figures.ts'
import { awayShare, bySecond, type Sample, timeAt } from './samples.ts'

export function drawRows(rows: readonly Row[]): string {
  const times = ['read ms', 'reads/s', 'through node', 'floor', 'not forwarded']
  const moves = ['away %', 'left s', 'back s', 'swings']
  const table = draw(
    ['event', ...times, ...moves, 'CPU ms', 'CPU ms away', 'machine %', 'all medians'],
    rows.map((row) => {
      const figures = summaryOf(row)
      return [
        nameOf(row),
        row.readMs.map((ms) => show(ms, 2)).join(' + '),
        show(figures.perSecond),
        pair(figures.medianMs, figures.p95Ms),
        pair(figures.floorMedianMs, figures.floorP95Ms),
        pair(figures.localMedianMs, figures.localP95Ms),
        show(figures.awayPercent),
        show(figures.leftSeconds, 1),
        show(figures.backSeconds, 1),
        show(figures.swings),
        show(figures.cpuPerReadMs, 2),
        show(figures.cpuPerForwardedMs, 2),
        show(figures.machinePercent),
        row.rounds.map(({ medianMs }) => show(medianMs, medianMs < 10 ? 1 : 0)).join(', '),
      ]
    }),
  )
  return `Times are median / 95th percentile in ms. "read ms" is the time of a read at an idle copy.
CPU is the entry node's, for each read. "CPU ms away" is for each forwarded read, if most are forwarded.
${table}`
}

/** Draws each second from the start of an event until the reads are back. */
export function drawSeconds({ mesh, floor, local }: Outcome): string {
  const toMs = Math.max(...mesh.samples.map(({ dueMs }) => dueMs), mesh.toMs)
  const [floors, locals] = [floor, local].map(
    (trace?: Trace) => trace && bySecond(trace.samples, trace),
  )
  const times = (reads: readonly Sample[] = []): string =>
    pair(timeAt(reads, 0.5), timeAt(reads, 0.95))
  return draw(
    ['second', 'reads', 'away %', 'through node', 'floor', 'not forwarded'],
    bySecond(mesh.samples, { ...mesh, toMs }).map((reads, second) => [
      `${second}`,
      `${reads.length}`,
      show(100 * awayShare(reads)),
      times(reads),
      times(floors?.[second]),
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
