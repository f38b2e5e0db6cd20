/** Draws the figures and the log lines. */
import { bySecond, type Span, timeAt } from '../spike/samples.ts'
import { draw, pair, show } from '../spike/tables.ts'
import { type Row, summaryOf, type Trace } from './figures.ts'
import { groupLines, type LogLine } from './logs.ts'
import { COPIES } from './site.ts'

const TEXT_CHARACTERS_MAX = 200

export function drawRows(rows: readonly Row[]): string {
  const table = draw(
    ['event', 'median / 95 %', 'longest', 'errors', 'reads/s', `${COPIES.join('/')} %`, 'before %'],
    rows.map((row) => {
      const figures = summaryOf(row)
      return [
        `${row.engine} ${row.event} ${row.way}`,
        pair(figures.medianMs, figures.p95Ms),
        show(figures.longestMs),
        show(figures.errors),
        show(figures.perSecond),
        COPIES.map((copy) => show(figures[`${copy}Percent`]) || '-').join('/'),
        show(figures.beforePercent),
      ]
    }),
  )
  return `Times are in ms. "before" is the sick copy's share of the reads before the event.\n${table}`
}

/** Draws each kind of line once: its node, its count, and the second and text of the first one. */
export function drawLines(title: string, lines: readonly LogLine[]): string {
  const kinds = groupLines(lines).map(
    ({ node, count, seconds, text }) =>
      `  ${node.padEnd(7)} ${`${count}`.padStart(4)} × from ${seconds.toFixed(1).padStart(4)} s  ` +
      `${text.slice(0, TEXT_CHARACTERS_MAX)}\n`,
  )
  return `${title}: ${lines.length} log lines\n${kinds.join('')}`
}

export function drawSeconds({ samples, answers }: Trace, span: Span): string {
  return draw(
    ['second', 'reads', 'median / 95 %', 'longest', COPIES.join('/')],
    bySecond(samples, span).map((reads, second) => {
      const sent = answers.filter(
        ({ sentMs }) => Math.floor((sentMs - span.fromMs) / 1000) === second,
      )
      return [
        `${second}`,
        `${reads.length}`,
        pair(timeAt(reads, 0.5), timeAt(reads, 0.95)),
        show(timeAt(reads, 1)),
        COPIES.map((name) => sent.filter(({ copy }) => copy === name).length).join('/'),
      ]
    }),
  )
}
