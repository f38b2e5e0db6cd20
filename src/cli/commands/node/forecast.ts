/** `rdb forecast`: the expected load of the local node, and how well it was foreseen. */
import type { Command } from 'commander'
import type { SeriesForecastView } from '../../../monitoring/forecast/views.ts'
import { viewCommand } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { wrapWords } from '../../output/format.ts'
import { drawFields } from '../../output/table.ts'

const BARS = '▁▂▃▄▅▆▇█'

export function configureForecast(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    notes:
      'Shows the mean CPU and query rates of the next 30 minutes. Each bar is half an hour of the last day; the bar after the gap is the next half hour.',
    examples: ['rdb forecast', `rdb forecast --json | jq '.series[0].next'`],
    look: (node) => node.ask('forecast'),
    text: ({ node, series, problem }) =>
      [
        ...series.map((one) => seriesText(node, one, context.stdout)),
        ...(problem === null ? [] : [`${problem}\n`]),
      ].join('\n'),
  })
}

function seriesText(node: string, series: SeriesForecastView, output: TextOutput): string {
  const { database, summary, past, next } = series
  const title = database === null ? `CPU of ${node}` : `Queries on ${database} at ${node}`
  const text = `${output.style('bold', title)}\n${wrapWords(summary, 78).join('\n')}\n`
  const actuals = past.map(({ actual }) => actual)
  const forecasts = [...past.map(({ forecast }) => forecast), null, next?.mean ?? null]
  if (actuals.every((value) => value === null)) return text
  const top = Math.max(...[...actuals, ...forecasts].map((value) => value ?? 0))
  const bars = (values: ReadonlyArray<number | null>): string =>
    values
      .map((value) => (value === null ? ' ' : BARS[Math.round((value / (top || 1)) * 7)]))
      .join('')
      .trimEnd()
  const rows: Array<[string, string]> = [
    ['Measured', bars(actuals)],
    ['Forecast', bars(forecasts)],
    ['Scale', `${`0 to ${Number(top.toPrecision(3))} ${series.unit}, 24 hours`.padEnd(45)}now`],
  ]
  const drawn = rows.filter(([, row]) => row !== '')
  return text + drawFields(drawn, output)
}
