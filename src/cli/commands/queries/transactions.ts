/** `rdb transactions` and `rdb transactions:resolve`: transactions across databases in doubt. */
import { type Command, Option } from 'commander'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { MeshError } from '../../../base/errors.ts'
import type { InDoubtView, TransactionsView } from '../../../queries/two-phase/views.ts'
import { jsonText, nodeCommand, viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { drawTable } from '../../output/table.ts'
import { escapeControls } from '../../output/terminal-text.ts'

interface ResolveFlags extends ViewFlags {
  readonly commit?: true
  readonly rollback?: true
}

export function configureTransactions(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes: `Lists the transactions across databases that are prepared in a PostgreSQL database of the mesh and not finished. They hold their locks until recovery learns their outcome, which needs no command.\nExits with code 3 if a database could not be asked.`,
    examples: ['rdb transactions', 'rdb transactions --json'],
    look: (node, _flags: ViewFlags) => node.ask('transactions'),
    text: (view) => tableOf(view.transactions, context) + unreachableText(view),
    exitCode: ({ unreachable }) => (unreachable.length === 0 ? 0 : 3),
  })
}

export function configureResolve(command: Command, context: CliContext): void {
  command
    .argument('<id>', 'the transaction, as rdb transactions shows it')
    .addOption(new Option('--commit', 'commit its prepared parts').conflicts('rollback'))
    .option('--rollback', 'roll its prepared parts back')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Use it only if the decision is lost for good. Without --commit or --rollback, it explains both outcomes and changes nothing. It refuses an outcome that contradicts a decision which the mesh can still read.`,
    examples: [
      'rdb transactions:resolve 3fa85f6457b1-42',
      'rdb transactions:resolve 3fa85f6457b1-42 --rollback',
    ],
    run: async (node, { commit, rollback, json }: ResolveFlags, id: string) => {
      const { stdout, stderr } = context
      const view = await node.ask('transactions')
      const transaction = view.transactions.find((one) => one.id === id)
      if (transaction === undefined)
        throw new MeshError('ERR_OPTION_INVALID', `no transaction ${id} is in doubt`, {
          nextStep: 'List them with rdb transactions.',
        })
      const explanation = tableOf([transaction], context) + unreachableText(view)
      await (json === true ? stderr : stdout).write(explanation + outcomesText(transaction))
      const outcome = commit === true ? 'commit' : rollback === true ? 'abort' : null
      const { finished } =
        outcome === null
          ? { finished: [] }
          : await answerOf(node.stream('transactions-resolve', { id, outcome }))
      const text =
        outcome === null
          ? 'Nothing was changed. Add --commit or --rollback to act.\n'
          : `${outcome === 'commit' ? 'Committed' : 'Rolled back'} in ${finished.join(', ')}.\n`
      await stdout.write(json === true ? jsonText({ ...transaction, finished }) : text)
    },
  })
}

export async function answerOf<T>(stream: AsyncIterable<T>): Promise<T> {
  for await (const answer of stream) return answer
  throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
}

function tableOf(transactions: readonly InDoubtView[], context: CliContext): string {
  if (transactions.length === 0) return 'No transaction is in doubt.\n'
  const rows = transactions.flatMap(({ id, coordinator, parts }) =>
    parts.map(({ database, sinceWallMs, locks }) => [
      id,
      database,
      formatDuration(Math.max(0, context.wallMs() - sinceWallMs)),
      locks.join(', '),
      coordinator,
    ]),
  )
  const titles = ['ID', 'DATABASE', 'IN DOUBT FOR', 'LOCKS', 'COORDINATOR']
  const reasons = transactions.flatMap(({ id, parts }) =>
    parts.map(({ reason }) => `${escapeControls(`${id}: ${reason}`)}\n`),
  )
  const columns = titles.map((title) => ({ title }))
  return drawTable(columns, rows, context.stdout) + [...new Set(reasons)].join('')
}

function unreachableText({ unreachable }: TransactionsView): string {
  return unreachable
    .map(({ database, reason }) => `${database} could not be asked: ${escapeControls(reason)}\n`)
    .join('')
}

function outcomesText({ decider, parts }: InDoubtView): string {
  const here = parts.map(({ database }) => database).join(', ')
  const others = decider === null ? 'its other databases' : `${decider} and any other database`
  return `
--commit keeps the changes in ${here}. That is right if ${others} had committed theirs. Otherwise only a part of the transaction takes effect.
--rollback discards the changes in ${here}. That is right if no database had committed its part. Otherwise the changes elsewhere stay without these.
Both free the locks, and neither can be undone. Look for the transaction's changes in ${others} first. If ${decider ?? 'the coordination log'} can come back as it was, wait: recovery then needs no command.

`
}
