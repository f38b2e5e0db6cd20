/** `rdb db:nodes` and `rdb db:databases`: which node serves which database. */
import type { Command } from 'commander'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { databasesTable } from '../../output/databases-table.ts'
import { nodesTable } from '../../output/nodes-table.ts'

export function configureNodes(command: Command, context: CliContext): void {
  command.argument('[database]', 'name of the database; not needed if there is only one')
  viewCommand(command, context, {
    canWatch: true,
    notes:
      "A server of a URL with servers=all has one row, with the name of the node beside it. Below the table: where the reads of the local node's clients ran in the last five minutes, why some stayed, and which statements cost a PostgreSQL primary most.",
    examples: [
      'rdb db:nodes users_prod',
      'rdb db:nodes users_prod --watch',
      'rdb db:nodes users_prod --json | jq .nodes[].status',
      'rdb db:nodes users_prod --json | jq .reads.stays',
    ],
    look: async (node, _flags: ViewFlags, database?: string) =>
      await node.ask('nodes', { database: await node.databaseOf(database) }),
    text: (view) => nodesTable(view, context),
  })
}

export function configureDatabases(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes:
      'Paths are shown only for databases that the local node serves. Tables that differ between nodes are listed below, as far as queries have read them.',
    examples: [
      'rdb db:databases',
      'rdb db:databases --watch',
      `rdb db:databases --json | jq '.[] | select(.name == "users_prod").copies[].node'`,
      "rdb db:databases --json | jq -r '.[].differences[].summary'",
    ],
    look: (node) => node.ask('databases'),
    text: (databases) => databasesTable(databases, context.stdout),
  })
}
