/** `rdb cost`: bytes, query time and money of the whole mesh. */
import type { Command } from 'commander'
import prettyBytes from 'pretty-bytes'
import type { CostView } from '../../../monitoring/cost/views.ts'
import { moneyText } from '../../../query-protocol/core/price-text.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { formatMoment } from '../../output/format.ts'
import { drawTable, type TableColumn } from '../../output/table.ts'
import { escapeControls } from '../../output/terminal-text.ts'

export function configureCost(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes: `Asks every node for the bytes and the query time that it has counted, and values them at the present prices. PostgreSQL's own replication does not pass through the nodes and is not counted.\nExits with code 3 if a node did not answer.`,
    examples: ['rdb cost', 'rdb cost --json'],
    look: (node, _flags: ViewFlags) => node.ask('cost'),
    text: (view) => costText(view, context),
    exitCode: ({ silent }) => (silent.length === 0 ? 0 : 3),
  })
}

function costText(view: CostView, { stdout }: CliContext): string {
  const { nodes, silent, withoutPrices, databases, total, rows } = view
  const worth = (money: number | null): string => moneyText(money, '-')
  const columns = (left: string[], right: string[]): TableColumn[] =>
    [...left, ...right].map((title) => ({ title, align: left.includes(title) ? 'left' : 'right' }))
  const traffic = rows.flatMap(({ database, kind, from, to, bytes, money }) =>
    to === null ? [] : [[database ?? '(none)', kind, from, to, prettyBytes(bytes), worth(money)]],
  )
  const sums = [...databases, { ...total, database: '(all)' }].map((sum) => [
    sum.database ?? '(none)',
    prettyBytes(sum.crossBytes),
    `${sum.seconds.toFixed(2)} s`,
    worth(sum.money),
    worth(sum.saved),
  ])
  const starts = nodes.map(({ sinceWallMs }) => sinceWallMs).sort((one, other) => one - other)
  const [first, last] = [formatMoment(starts[0] ?? 0), formatMoment(starts.at(-1) ?? 0)]
  const unpriced = withoutPrices.slice(0, 5).join(', ') + (withoutPrices.length > 5 ? ', …' : '')
  const notes = [
    `Counted since ${first}${first === last ? '' : `, on the newest node since ${last}`}.`,
    ...silent.map(({ name, reason }) => `The counts of ${name} are missing: ${reason}`),
    unpriced &&
      `No prices are set on ${unpriced}. Start nodes with --price-gb and --price-second, or set price.gb and price.second in their configuration.`,
  ]
  return [
    drawTable(columns(['DATABASE', 'KIND', 'FROM', 'TO'], ['BYTES', 'COST']), traffic, stdout),
    drawTable(
      columns(['DATABASE'], ['BETWEEN DATACENTERS', 'QUERY TIME', 'COST', 'SAVED']),
      sums,
      stdout,
    ),
    ...notes.filter(Boolean).map((note) => `${escapeControls(note)}\n`),
  ].join('')
}
