/** `rdb members` and `rdb members:force-leave`. */
import type { Command } from 'commander'
import { jsonText, nodeCommand, viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { addFilterOptions, type FilterFlags, matchesEvent, matchesMember } from './member-filter.ts'
import { eventLine } from '../../output/event-line.ts'
import { membersTable } from './members-table.ts'

type Flags = ViewFlags & FilterFlags & { readonly wide?: true }

export function configureMembers(command: Command, context: CliContext): void {
  const { stdout, stderr } = context
  command.option('-w, --watch', 'list the members that have not left, then print events')
  addFilterOptions(command)
    .option('--wide', 'show full PeerIds, zones and versions')
    .option('--json', 'print a JSON array; with --watch one JSON object a line')
  nodeCommand(command, context, {
    notes: `A member is shown if it matches every filter. With a filter, --watch prints only events about matching members. --watch exits with code 0 when the node stops, and with 3 when it ends unexpectedly.`,
    examples: [
      'rdb members',
      'rdb members --state failed,suspect',
      'rdb members --zone paris/r2 --database users',
      'rdb members --label gpu',
      'rdb members --watch --json | jq .reason',
    ],
    run: async (node, flags: Flags) => {
      const isJson = flags.json === true
      if (flags.watch !== true) {
        const all = await node.ask('members')
        const members = all.filter((member) => matchesMember(flags, member))
        return await stdout.write(
          isJson
            ? jsonText(members)
            : membersTable(members, { isWide: flags.wide === true, all }, context),
        )
      }
      for await (const event of node.follow('events', { snapshot: true }))
        if (matchesEvent(flags, event))
          await stdout.write(`${isJson ? JSON.stringify(event) : eventLine(event, stdout)}\n`)
      if (!isJson) await stderr.write('The node has stopped.\n')
    },
  })
}

export function configureForceLeave(command: Command, context: CliContext): void {
  command.argument('<member>', 'a failed or stopped member: its name, its PeerId or the end of it')
  viewCommand(command, context, {
    notes: `For a member that will not come back: nodes stop contacting it, and it no longer counts for the quorum. If it is running after all, it rejoins.`,
    examples: ['rdb members --state failed', 'rdb members:force-leave db3'],
    look: (node, _flags: ViewFlags, member: string) => node.ask('force-leave', { member }),
    text: ({ name, wasGone }) =>
      wasGone
        ? `${name} has left, or was already removed.\n`
        : `${name} is removed. Every member learns of it within moments.\n`,
  })
}
