/** `rdb db:promote`: sends the writes of a database to a DuckDB follower or a PostgreSQL server. */
import type { Command } from 'commander'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'

interface PromoteFlags extends ViewFlags {
  readonly to?: string
}

export function configurePromote(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'a followed DuckDB database, or one of a promoted PostgreSQL server')
    .option('--to <node>', 'the follower that takes the writes (default: the local node)')
  viewCommand(command, context, {
    notes: `DuckDB: the running primary hands its writes to a follower, and follows it from then on. Writes wait for a moment, and none fails or is lost. Both nodes keep their new parts across restarts. The handover goes on without this command: Ctrl-C only stops the wait.\nPostgreSQL: after a failover nodes find the new primary by themselves. This is for a server that they refuse, such as one restored from a backup after all others were lost. All other servers of the database get no more writes.`,
    examples: ['rdb db:promote sales', 'rdb db:promote sales --to berlin'],
    look: async (node, { to }: PromoteFlags, database: string) => {
      for (let isRepeat = false; ; isRepeat = true) {
        const view = await node.ask('database-promote', { database, to: to ?? null, isRepeat })
        if (view.isPending !== true) return view
      }
    },
    text: ({ database, node, isCopy }) =>
      `Writes to ${database} go to ${isCopy === true ? '' : 'the server of '}${node} from now on.\n`,
  })
}
