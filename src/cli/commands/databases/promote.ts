/** `rdb db:promote`: sends the writes of a database to the local node's PostgreSQL server. */
import type { Command } from 'commander'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'

export function configurePromote(command: Command, context: CliContext): void {
  command.argument('<database>', 'a database of a PostgreSQL server that is a primary already')
  viewCommand(command, context, {
    notes: `After a failover nodes find the new primary by themselves. This is for a server that they refuse, such as one restored from a backup after all others were lost. All other servers of the database get no more writes.`,
    examples: ['rdb doctor', 'rdb db:promote users'],
    look: (node, _flags: ViewFlags, database: string) => node.ask('database-promote', { database }),
    text: ({ database, node }) =>
      `Writes to ${database} go to the server of ${node} from now on.\n`,
  })
}
