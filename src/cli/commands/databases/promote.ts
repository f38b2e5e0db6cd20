/** `rdb db:promote`: sends the writes of a database to a DuckDB follower or a PostgreSQL server. */
import { type Command, Option } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'

interface PromoteFlags extends ViewFlags {
  readonly to?: string
  readonly force?: true
}

export function configurePromote(command: Command, context: CliContext): void {
  command
    .argument('<database>', 'a followed DuckDB database, or one of a promoted PostgreSQL server')
    .option(
      '--to <node>',
      'the follower that takes the writes (default: the local node), or host:port of a listed server',
    )
    .addOption(new Option('--force', 'take over from a primary that is gone').conflicts('to'))
  viewCommand(command, context, {
    notes: `DuckDB: the running primary hands its writes to a follower, and follows it from then on. Writes wait for a moment, and none fails or is lost. Both nodes keep their new roles across restarts. The handover goes on without this command: Ctrl-C only stops the wait.\nWith --force, the local follower takes over from a primary with failover=auto or sync=1 that is gone. It prints what may be lost, then waits 5 s for the lease, during which Ctrl-C calls it off. It also takes the writes from a running primary whose file is faulty. At a primary whose file is not the known one, it makes that file the database.\nPostgreSQL: after a failover nodes find the new primary by themselves. This is for a server that they refuse, such as one restored from a backup after all others were lost. All other servers of the database get no more writes. At a node with servers=all, name the server with --to.`,
    examples: [
      'rdb db:promote sales',
      'rdb db:promote sales --to berlin',
      'rdb db:promote sales --force',
      'rdb db:promote shop --to db2:5432',
    ],
    look: async (node, { to, force }: PromoteFlags, database: string) => {
      if (force === true) {
        for await (const step of node.stream('database-take-over', { database })) {
          if (!('risk' in step)) return step
          await context.stderr.write(
            `${step.risk}\nWaiting for the primary or its lease. Ctrl-C calls this off.\n`,
          )
        }
        throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
      }
      for (let isRepeat = false; ; isRepeat = true) {
        const view = await node.ask('database-promote', { database, to: to ?? null, isRepeat })
        if (view.isPending !== true) return view
      }
    },
    text: ({ database, node, isCopy, isListed }) =>
      `Writes to ${database} go to ${isCopy === true || isListed === true ? '' : 'the server of '}${node} from now on.\n`,
  })
}
