/** `rdb invite` and `rdb join`: bring nodes together without copying keys by hand. */
import type { Command } from 'commander'
import {
  INVITATION_MS_MAX,
  INVITATION_MS_MIN,
  OPEN_INVITATIONS_MAX,
} from '../../../mesh/membership/joining/core/invitations.ts'
import { MeshError } from '../../../base/errors.ts'
import { jsonText, nodeCommand, viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import { durationFlag } from '../../flag-values.ts'
import type { LocalNode } from '../../local-node.ts'
import { counted, formatAddress } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'

interface InviteFlags extends ViewFlags {
  readonly for: string
  readonly count?: string
  readonly list?: true
  /** The id of an invitation, or true to revoke all. */
  readonly revoke?: string | true
}

export function configureInvite(command: Command, context: CliContext): void {
  command
    .option('--for <duration>', 'how long the invitation is valid, at most 1h', '10m')
    .option('--count <n>', 'invite this many nodes, with a line for each; with --json, a list')
    .option('--list', 'list the open invitations of the local node')
    .option('--revoke [id]', 'close an open invitation, or all of them')
    .option('--json', 'print JSON')
  nodeCommand(command, context, {
    notes: `Prints the command that starts another node and joins it to this mesh. It works once. The cluster key goes to that node over an encrypted connection, after it has proved the secret of the invitation. Give the line only to those who may join.`,
    examples: [
      'rdb invite',
      'rdb invite --count 2',
      'rdb invite --for 2m',
      'rdb invite --list',
      'rdb invite --revoke',
    ],
    run: async (node, flags: InviteFlags) => {
      if (flags.list === true && flags.revoke !== undefined)
        throw new MeshError('ERR_OPTION_INVALID', '--list and --revoke exclude each other', {
          nextStep: 'List the invitations first, then revoke one by its id.',
        })
      if (flags.revoke !== undefined) return await revoke(node, flags, context)
      if (flags.list === true) return await list(node, flags, context)
      await invite(node, flags, context)
    },
  })
}

async function invite(
  node: LocalNode,
  flags: InviteFlags,
  { stdout, stderr }: CliContext,
): Promise<void> {
  const forMs = durationFlag('--for', flags.for, {
    minMs: INVITATION_MS_MIN,
    maxMs: INVITATION_MS_MAX,
  })
  const count = countFlag(flags.count ?? '1')
  const view = await node.ask('invite', { forMs })
  const views = [view]
  try {
    while (views.length < count) views.push(await node.ask('invite', { forMs }))
  } catch (error) {
    // Nobody has seen the earlier invitations, and they would take the room of later ones.
    await Promise.allSettled(views.map(({ id }) => node.ask('invitations-revoke', { id })))
    throw error
  }
  if (flags.json === true)
    return await stdout.write(jsonText(flags.count === undefined ? view : views))
  for (const { command } of views) await stdout.write(`rdb ${(command ?? []).join(' ')}\n`)
  const [line, target] = count === 1 ? ['this line', 'the new node'] : ['each line', 'one new node']
  await stderr.write(
    view.isLocalOnly
      ? `next: Run ${line} on this host within ${writeDuration(forMs)}. The node listens on loopback; to invite other hosts, restart it with a cluster key (rdb keys:generate) and --listen 0.0.0.0:7400.\n`
      : `next: Run ${line} on ${target} within ${writeDuration(forMs)}. It works once, for a host that reaches ${view.addresses.join(' or ')}.\n`,
  )
}

function countFlag(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= OPEN_INVITATIONS_MAX) return Number(text)
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `--count ${JSON.stringify(text)} is not a whole number from 1 to ${OPEN_INVITATIONS_MAX}`,
    { nextStep: 'Give the number of new nodes, for example --count 2.' },
  )
}

async function list(node: LocalNode, flags: InviteFlags, context: CliContext): Promise<void> {
  const views = await node.ask('invitations')
  if (flags.json === true) return await context.stdout.write(jsonText(views))
  for (const { id, expiresWallMs } of views)
    await context.stdout.write(
      `${id} valid for ${formatDuration(Math.max(0, expiresWallMs - context.wallMs()))}\n`,
    )
  if (views.length === 0) await context.stderr.write('No invitation is open.\n')
}

async function revoke(node: LocalNode, flags: InviteFlags, context: CliContext): Promise<void> {
  const id = flags.revoke === true ? null : (flags.revoke ?? null)
  const views = await node.ask('invitations-revoke', { id })
  if (flags.json === true) return await context.stdout.write(jsonText(views))
  if (views.length === 0 && id !== null)
    throw new MeshError('ERR_INVITATION', `no open invitation begins with ${id}`, {
      nextStep: 'Run rdb invite --list for the open ones.',
    })
  await context.stdout.write(`${counted(views.length, 'invitation')} revoked.\n`)
}

export function configureJoin(command: Command, context: CliContext): void {
  command.argument(
    '<where>',
    'an address of a node, an invitation of rdb invite, or local for another node of this host',
  )
  viewCommand(command, context, {
    notes: `Joins the running local node to the mesh of another one. An invitation also brings the cluster key. To start a new node and join it, run rdb start --join.`,
    examples: ['rdb join 10.0.0.1:7400', 'rdb join local'],
    look: (node, _flags: ViewFlags, to: string) => node.ask('join', { to }),
    text: ({ name, address, members }) =>
      `Joined ${name} at ${formatAddress(address)}. The mesh has ${counted(members, 'running member')}.\n`,
  })
}
