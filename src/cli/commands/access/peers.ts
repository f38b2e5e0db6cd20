/** `rdb peers:…`: the peers that the local node admits and blocks. */
import type { Command } from 'commander'
import type { PeersView } from '../../../mesh/membership/access/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import { drawTable } from '../../output/table.ts'

interface ChangeFlags extends ViewFlags {
  readonly remove?: boolean
  readonly force?: boolean
}

const examplePeer = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'

export function configureList(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    examples: ['rdb peers:list', 'rdb peers:list --json'],
    look: (node) => node.ask('peers-list'),
    text: (view) => peersText(view, context.stdout),
  })
}

export function configureAllow(command: Command, context: CliContext): void {
  changeCommand(command, context, {
    list: 'allow',
    notes:
      'Once this list has a peer, the local node admits only peers on it. The list survives restarts.',
  })
}

export function configureDeny(command: Command, context: CliContext): void {
  changeCommand(command, context, {
    list: 'deny',
    notes: `The local node closes its connections to the peer and ignores it from then on, also after a restart. Other nodes are not affected: run the command on each of them, or rotate the cluster keys as docs/guides/administrator.md describes.`,
  })
}

function changeCommand(
  command: Command,
  context: CliContext,
  { list, notes }: { readonly list: 'allow' | 'deny'; readonly notes: string },
): void {
  command
    .argument('<peerId...>', 'full PeerIds, as rdb members --wide shows them')
    .option('--remove', 'remove the peers from the list')
  if (list === 'allow')
    command.option('--force', 'proceed even if it disconnects members that are not on the list')
  viewCommand(command, context, {
    notes,
    examples: [`rdb peers:${list} ${examplePeer}`],
    look: (node, { remove = false, force = false }: ChangeFlags, peerIds: readonly string[]) =>
      node.ask('peers-change', { list, peerIds, remove, force }),
    text: (view) => peersText(view, context.stdout),
  })
}

function peersText(view: PeersView, output: TextOutput): string {
  return `${listsText(view, output)}${permissionsText(view)}`
}

/** Lists the restricted permissions. Empty if admitted peers may do everything. */
function permissionsText({ permissions }: PeersView): string {
  return permissions
    .filter(({ allowed }) => allowed !== 'all')
    .map(({ action, type, allowed }) => {
      const who =
        typeof allowed === 'string' ? 'no peer' : allowed.map(({ name }) => name).join(', ')
      const what = type === undefined ? '' : ` of the type ${type}`
      return `${permissionTexts[action]}${what}: ${who} (peers.${action})\n`
    })
    .join('')
}

const permissionTexts = {
  queries: 'May run queries here',
  writes: 'May write here',
  copies: 'May fetch whole databases here',
  keys: 'May change the cluster keys of this node',
  settings: 'May remove members and change settings for this node',
  messages: 'May send messages to programs here',
} as const

function listsText({ entries, isExclusive, refused }: PeersView, output: TextOutput): string {
  if (entries.length === 0)
    return 'Both lists are empty: every peer with a cluster key is admitted.\n'
  const table = drawTable(
    [{ title: 'List' }, { title: 'Name' }, { title: 'PeerId' }, { title: 'Set by' }],
    entries.map(({ list, name, peerId, source }) => [
      output.style(list === 'deny' ? 'red' : 'green', list),
      name === peerId ? '–' : name,
      peerId,
      source,
    ]),
    output,
  )
  const rule = isExclusive
    ? 'Only peers on the allow list are admitted, unless they are also denied.\n'
    : 'Every peer with a cluster key is admitted, unless it is denied.\n'
  const members = refused.map(({ name }) => name).join(', ')
  return `${table}${rule}${members === '' ? '' : `Members that this node blocks: ${members}\n`}`
}
