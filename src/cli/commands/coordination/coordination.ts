/** `rdb coordination:…` and `rdb leader`: manage the coordination group of the mesh. */
import type { Command } from 'commander'
import { MeshError } from '../../../base/errors.ts'
import type { CoordinationView, GroupView } from '../../../coordination/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { counted, formatAddress, listed } from '../../output/format.ts'
import { drawTable } from '../../output/table.ts'

export function configureCoordinationInit(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    notes: `Run it once, on one node: it founds the group, and other nodes join by themselves. Of three nodes or more, three or five vote, spread over datacenters and racks. Routing and queries need no group.`,
    examples: ['rdb coordination:init', 'rdb coordination:status --watch'],
    look: (node, _flags: ViewFlags) => node.ask('coordination-init'),
    text: ({ group }) =>
      `The coordination group ${group.slice(0, 8)} is founded. Other nodes join it within moments.\n`,
  })
}

export function configureCoordinationStatus(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes: `Exits with code 3 while nothing can be agreed, or leases are refused.`,
    examples: ['rdb coordination:status', 'rdb coordination:status --json'],
    look: (node, _flags: ViewFlags) => node.ask('coordination-status'),
    text: (view) =>
      ('etcd' in view
        ? `The nodes agree through etcd at ${view.etcd.server}, which ${view.etcd.problem === null ? 'answers' : `fails: ${view.etcd.problem}`}.\n`
        : `${votersTable(view, context)}${problemsText(view)}${rivalsText(view)}${survivalText(view)}\n`) +
      tokensText(view),
    exitCode: (view) =>
      view.tokenProblem !== undefined ||
      ('etcd' in view ? view.etcd.problem !== null : view.leader === null || view.spareVoters < 0)
        ? 3
        : 0,
  })
}

export function configureCoordinationRecover(command: Command, context: CliContext): void {
  command.option('--lose-what-others-agreed', 'confirm that you accept the loss')
  viewCommand(command, context, {
    notes: `Use it after most voters were lost for good: the local node, which must be a voter or restored from the backup of one, continues alone, and the others join it. Run it once, on the voter that ran longest.\nThe mesh loses leases and settings that only the lost voters had agreed on. Two nodes may hold a lease at the same time until the old one ends. Fencing tokens continue far above the old ones.\nIf the lost voters can be started again, start them instead: then nothing is lost.`,
    examples: ['rdb coordination:recover --lose-what-others-agreed'],
    look: (node, flags: ViewFlags & { readonly loseWhatOthersAgreed?: true }) => {
      if (flags.loseWhatOthersAgreed !== true)
        throw new MeshError(
          'ERR_OPTION_INVALID',
          'a recovery loses what only the lost voters had agreed on',
          {
            nextStep:
              'Start the lost voters if you can. Otherwise add --lose-what-others-agreed; see --help for what may be lost.',
          },
        )
      return node.ask('coordination-recover')
    },
    text: ({ group }) =>
      `The coordination group ${group.slice(0, 8)} continues from the local copy. Other nodes join it within moments.\n`,
  })
}

export function configureCoordinationRaiseTokens(command: Command, context: CliContext): void {
  command.option('--above <token>', 'the highest token that a guarded resource has seen')
  viewCommand(command, context, {
    notes: `Run it once, on any node, when leases are refused with ERR_TOKENS_BEHIND: after a restore of etcd or of all data folders, or with a new group or etcd. It is safe at any time.\nTokens continue above the highest one that a member knows, and above the Unix time in microseconds. They then have 16 digits, so guarded resources must store 64 bits.`,
    examples: ['rdb coordination:raise-tokens'],
    look: (node, { above }: ViewFlags & { readonly above?: string }) => {
      if (above !== undefined && !/^\d{1,16}$/.test(above))
        throw new MeshError('ERR_OPTION_INVALID', `--above ${above} is not a fencing token`, {
          nextStep: 'Give a whole number of at most 16 digits.',
        })
      return node.ask('coordination-raise-tokens', { above: Number(above ?? 0) })
    },
    text: ({ above }) => `Fencing tokens continue above ${above}.\n`,
  })
}

export function configureLeader(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    notes: `Exits with code 3 while there is no leader.`,
    examples: ['rdb leader', 'rdb leader --json'],
    look: async (node, _flags: ViewFlags) => {
      const view = await node.ask('coordination-status')
      if ('etcd' in view)
        throw new MeshError('ERR_OPTION_INVALID', 'no node leads: the nodes agree through etcd', {
          nextStep: 'To choose a leader among programs, let them acquire a lease.',
        })
      return { ...(view.leader ?? { peerId: null, name: null }), term: view.term }
    },
    text: ({ name }) => `${name ?? 'There is no leader.'}\n`,
    exitCode: ({ peerId }) => (peerId === null ? 3 : 0),
  })
}

function votersTable({ voters }: GroupView, { stdout }: CliContext): string {
  const isAddressShown = voters.some(({ tcpMultiaddrs = [] }) => tcpMultiaddrs.length > 0)
  return drawTable(
    [
      { title: 'VOTER' },
      { title: 'STATE' },
      { title: 'ROLE' },
      // The address shows on which hosts to start the voters that are down.
      ...(isAddressShown ? [{ title: 'ADDRESS', priority: 1 }] : []),
    ],
    voters.map(({ name, isUp, isLeader, isLocal, problem, hasLostLog, tcpMultiaddrs = [] }) => [
      isLocal ? `${name} (local)` : name,
      isUp ? 'up' : hasLostLog ? 'no log' : problem === undefined ? 'down' : 'failing',
      isLeader ? 'leader' : '',
      tcpMultiaddrs.slice(0, 1).map(formatAddress).join(''),
    ]),
    stdout,
  )
}

function problemsText({ voters }: GroupView): string {
  return voters
    .flatMap(({ name, problem }) =>
      problem === undefined ? [] : [`${name} cannot vote, because its disk fails: ${problem}\n`],
    )
    .join('')
}

function tokensText({ tokenProblem }: CoordinationView): string {
  return tokenProblem === undefined
    ? ''
    : `Leases are refused, because ${tokenProblem}. See rdb coordination:raise-tokens --help.\n`
}

function rivalsText({ rivals }: GroupView): string {
  return rivals === undefined
    ? ''
    : `Another group, or etcd, gives out leases and settings on ${listed(rivals, 8)}. Keep one, as the guide to coordination says under "When voters fail".\n`
}

function survivalText({ voters, spareVoters, leader }: GroupView): string {
  if (spareVoters < 0 && voters.some(({ hasLostLog }) => hasLostLog))
    return 'Too few voters are up with their log: nothing can be agreed. rdb doctor says what to do.'
  if (spareVoters < 0)
    return `Most voters are down: nothing can be agreed. Start them, or see rdb coordination:recover --help.`
  if (leader === null)
    return 'There is no leader. If the voters elect none within seconds, start the nodes that stopped last.'
  return spareVoters === 0
    ? voters.length === 1
      ? 'If this voter fails, nothing can be agreed until it returns. Three nodes survive one failure.'
      : `If ${voters.every(({ isUp }) => isUp) ? 'a' : 'another'} voter fails, nothing can be agreed until it returns.`
    : `${counted(spareVoters, 'voter')} may fail.`
}
