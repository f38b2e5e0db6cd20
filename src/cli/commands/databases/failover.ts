/** `rdb db:failover`: the settings of takeover of a DuckDB database, wherever its primary is. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import type { TakeoverSettings } from '../../../databases/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { addTakeoverOptions } from './registry.ts'

interface Flags extends ViewFlags, Partial<Omit<TakeoverSettings, 'sync'>> {
  readonly sync?: '0' | '1'
}

export function configureFailover(command: Command, context: CliContext): void {
  command.argument('<database>', 'a DuckDB database that takes writes')
  addTakeoverOptions(command)
  viewCommand(command, context, {
    notes: `Without options, it shows the settings. It works at any node, and needs the primary and a quorum of voters. Coordination keeps a change, so it holds across restarts and wherever the writes move, until the settings of the node with role=primary are edited.`,
    examples: [
      'rdb db:failover sales',
      'rdb db:failover sales --failover auto',
      'rdb db:failover sales --without-follower block',
    ],
    look: async (node, { failover, sync, withoutFollower }: Flags, database: string) => {
      const change = {
        failover: failover ?? null,
        isSynchronous: sync === undefined ? null : sync === '1',
        withoutFollower: withoutFollower ?? null,
      }
      for await (const view of node.stream('database-failover', { database, ...change }))
        return view
      throw new MeshError('ERR_NO_NODE', 'the node closed the connection without an answer')
    },
    text: ({ database, failover, sync, withoutFollower }) =>
      `${database} has failover=${failover}, sync=${sync}, withoutFollower=${withoutFollower}.\n`,
  })
}
