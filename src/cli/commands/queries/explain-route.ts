/** `rdb db:explain-route`: the routing decision for a query, without running it. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { CONTROL_LINE_BYTES_MAX } from '../../../base/control/wire.ts'
import { parametersToTexts } from '../../../query-protocol/wire/json-values.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { explainTable } from '../../output/explain-table.ts'
import { formatBytes } from '../../output/format.ts'
import { parseParameter } from './parameters.ts'
import { addQueryOptions, type QueryFlags, readSql, splitDatabase } from './query-flags.ts'
import { sqlExcerpt } from '../../query/sql-excerpt.ts'

export function configureExplainRoute(command: Command, context: CliContext): void {
  command
    .argument('[database]', 'name of the database; not needed if there is only one')
    .argument('[sql]', 'one statement; read from stdin if absent or -')
  viewCommand(addQueryOptions(command), context, {
    notes: `The local node decides as it would now and shows every candidate with its figures. Where the decision is random, the likeliest outcome is shown.`,
    examples: [
      'rdb db:explain-route users_prod "SELECT * FROM users LIMIT 10"',
      'rdb db:explain-route users_prod "SELECT * FROM users" --route "zone=eu-west, strategy=peak-ewma"',
      'rdb db:explain-route users_prod "SELECT * FROM users WHERE id = ?" --param 42',
      'rdb db:explain-route users_prod --file report.sql --json',
    ],
    look: async (
      node,
      flags: QueryFlags & ViewFlags,
      name: string | undefined,
      ...others: readonly string[]
    ) => {
      const { file, route, session, priority, param } = flags
      const { database: named, sql: given } = splitDatabase(
        name,
        others.filter((text) => text !== undefined),
      )
      const sql = await readSql(given[0], file, context, node.signal)
      const hints = [route, session === undefined ? undefined : `session=${session}`]
      const request = {
        database: await node.databaseOf(named),
        sql,
        hints: hints.filter((hint) => hint !== undefined).join(', '),
        priority,
        ...(param === undefined
          ? {}
          : { parameters: parametersToTexts(param.map(parseParameter)) }),
      }
      if (
        Buffer.byteLength(JSON.stringify({ method: 'explain', ...request })) >=
        CONTROL_LINE_BYTES_MAX
      )
        throw new MeshError(
          'ERR_QUERY_TOO_LARGE',
          `the statement is longer than ${formatBytes(CONTROL_LINE_BYTES_MAX)}`,
          { nextStep: 'Run it with rdb db:query --explain, which shows the decision, too.' },
        )
      try {
        return await node.ask('explain', request)
      } catch (error) {
        if (error instanceof MeshError && typeof error.details['position'] === 'number')
          await context.stderr.write(sqlExcerpt(sql, error.details['position']))
        throw error
      }
    },
    text: (view) => explainTable(view, context.stdout),
  })
}
