/** `rdb status`: the members and databases, then the local node's health, process and counters. */
import type { Command } from 'commander'
import { versionText } from '../../../base/core/version-text.ts'
import type { NodeStatusView } from '../../../node/status-view.ts'
import type { RollingRestartView } from '../../../node/restarts/views.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext, TextOutput } from '../../context.ts'
import {
  counted,
  formatBytes,
  formatCount,
  formatPercent,
  formatTime,
} from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { probationText } from '../../output/probation-text.ts'
import { lostQuorumText } from '../../../mesh/membership/partitions/count-text.ts'
import { activityText } from '../../output/replication-text.ts'
import { listedDatabases, serverProblems } from '../../output/servers-text.ts'
import { drillMark, roleWord } from '../../output/state-text.ts'
import { drawFields } from '../../output/table.ts'
import { recoveryNote } from '../../../mesh/load/core/overload-text.ts'
import { problemOfAvoided } from '../../../databases/copy-problems.ts'
import { cheapOverloadText, SERVERS_ALL_ADVICE } from '../../../queries/routing/cheap-reads-text.ts'
import { archiveText } from '../../../databases/archive/archive-text.ts'

type Field = readonly [title: string, text: string]

/** The JSON has no `outages`: programs read `alerts` and the problems of `databases`. */
type ShownStatus = NodeStatusView & { readonly outages?: readonly string[] }

const OUTAGES_SHOWN_MAX = 5

export function configureStatus(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    examples: ['rdb status', 'rdb status --watch', 'rdb status --json | jq .counters'],
    look: async (node, { json }: ViewFlags): Promise<ShownStatus> => {
      const status = await node.ask('status')
      return json === true ? status : { ...status, outages: await node.ask('outages') }
    },
    text: (status) =>
      drawFields(
        [...nodeFields(status, context.stdout), ...counterFields(status.counters)],
        context.stdout,
      ),
  })
}

function nodeFields(status: ShownStatus, output: TextOutput): Field[] {
  const { name, state, load, listen, http, postgres, partition, restart } = status
  const conflict = status.nameConflict
    ? `; ${output.style('yellow', 'another member has the same name')}: give each node its own --name`
    : ''
  const members = Object.entries(status.members)
    .filter(([, count]) => count > 0)
    .map(([memberState, count]) => `${count} ${memberState}`)
  const databases = status.databases.map((database) => {
    const { engine, ready, lagMs, replication } = database
    const lag = typeof lagMs === 'number' ? `, ${formatDuration(lagMs)} behind` : ''
    const activity = replication ? `, ${activityText(replication)}` : ''
    return `${database.name} (${roleWord(database)}, ${engine}${ready ? '' : ', not ready'}${activity}${lag})`
  })
  databases.push(...listedDatabases(status.listedServers))
  const problems = copyProblems(status).map(({ name: copy, problem }) => {
    const reason = problem.reason.replace(/\.$/, '')
    return `\n${output.style('yellow', copy)}: ${reason}. ${problem.nextStep}`
  })
  const { joinProblem } = status
  const refused = joinProblem
    ? `\n${output.style('yellow', 'alone')}: ${joinProblem.reason} ${joinProblem.nextStep}`
    : ''
  const overload = load.overloaded
    ? `, ${output.style('yellow', 'overloaded')}${recoveryNote(load)}`
    : ''
  const cheap = status.cheapReads?.overload
  const cause =
    cheap?.endedAgoMs === null ? `\n${cheapOverloadText(cheap)}. ${SERVERS_ALL_ADVICE}.` : ''
  return [
    ['Name', `${name}, ${state}${conflict}`],
    ['Members', members.join(', ') + refused],
    ...(status.probations ?? []).map((one): Field => [
      'Probation',
      output.style('yellow', probationText(one)),
    ]),
    ['Databases', databases.length === 0 ? 'none' : databases.join(', ') + problems.join('')],
    ...status.databases.flatMap(({ handover }) =>
      handover === undefined ? [] : [['Handover', handover] as const],
    ),
    ...status.databases.flatMap(({ name: database, replication }): Field[] =>
      replication?.archive ? [['Archive', `${database}: ${archiveText(replication.archive)}`]] : [],
    ),
    ...status.pauses.map(({ database, untilWallMs, waiting }): Field => [
      'Paused',
      `${output.style('yellow', database)} until ${formatTime(untilWallMs)}, ${waiting} waiting here; end it with rdb db:resume ${database}`,
    ]),
    [
      'Load',
      `CPU ${formatPercent(load.cpuPercent)}, memory ${formatPercent(load.memoryPercent)}, ${load.inFlight} in flight${drillMark(load.drill)}${overload}${cause}`,
    ],
    ...(restart?.outcome === 'running' ? [['Restart', restartProgress(restart)] as const] : []),
    ['Quorum', quorumText(status, output)],
    ['Health', healthText(status, output)],
    ['Alerts', alertsText(status, output)],
    ...settingsFields(status, output),
    ...(partition === null
      ? []
      : [
          [
            'Partition',
            `${output.style('red', 'suspected')} since ${formatTime(partition.sinceWallMs)} (${partition.partition}): ${partition.away} of ${partition.lost} lost members are away, ${partition.reachable} are here`,
          ] as const,
        ]),
    ['PeerId', status.peerId],
    [
      'Process',
      `${status.pid}, version ${versionText(status.version, status.build)}, up ${formatDuration(status.uptimeMs)}`,
    ],
    ['Listens on', [...listen.tcpMultiaddrs, `udp ${listen.udp}`].join(', ')],
    ...(http === null ? [] : [['HTTP', http] as const]),
    ...(typeof postgres === 'string' ? [['PostgreSQL', postgres] as const] : []),
  ]
}

/** Lists the copies that reads avoid, then other problems of local copies and listed servers. */
function copyProblems(status: NodeStatusView): ReturnType<typeof serverProblems> {
  const avoided = (status.avoidedCopies ?? []).map((copy) => ({
    name: `${copy.database} at ${copy.name}`,
    problem: problemOfAvoided(copy),
  }))
  const local = status.databases.flatMap(({ name, replication, problem: ofEngine }) => {
    const problem = replication?.problem ?? ofEngine
    return problem ? { name, problem } : []
  })
  const others = [...local, ...serverProblems(status.listedServers)].filter(
    ({ problem }) => !avoided.some((copy) => copy.problem.reason === problem.reason),
  )
  return [...avoided, ...others]
}

function restartProgress({ nodes }: RollingRestartView): string {
  const back = nodes.filter(({ state }) => state === 'restarted').length
  const current = nodes.find(({ state }) => state === 'restarting')
  const now = current === undefined ? '' : `; ${current.name} is restarting`
  return `${back} of ${nodes.length} nodes are back${now}`
}

/** Names what stops writes, the avoided local copies, and Lifeguard's local health score. */
function healthText(status: ShownStatus, output: TextOutput): string {
  const { score, max } = status.localHealth
  const lines = (status.avoidedCopies ?? [])
    .filter(({ peerId }) => peerId === status.peerId)
    .map(
      ({ database, reason }) =>
        `${output.style('yellow', 'impaired')}: the local copy of ${database} ${reason}`,
    )
  const { outages = [] } = status
  const more = outages.length - OUTAGES_SHOWN_MAX
  lines.unshift(
    ...outages.slice(0, OUTAGES_SHOWN_MAX).map((text) => `${output.style('red', 'bad')}: ${text}`),
    ...(more > 0 ? [`and ${more} more; see rdb doctor`] : []),
  )
  // A quota or a read-only mount stops the history although the disk has room.
  if (outages.length === 0 && status.alerts.some(({ rule }) => rule === 'disk'))
    lines.push(`${output.style('yellow', 'impaired')}: this node cannot write to its disk`)
  if (score > 0)
    lines.push(
      `${output.style('yellow', score >= max ? 'bad' : 'impaired')} (${score} of ${max}): this node runs late or misses answers, so it waits ${score + 1} times as long before it suspects a member`,
    )
  return lines.length === 0 ? `good (0 of ${max})` : lines.join('\n')
}

const policyTexts = {
  serve: 'serves all queries',
  'read-only': 'refuses writes',
  refuse: 'refuses all queries',
} as const

function quorumText(
  { members, quorum: { hasQuorum, reachable, known, needed, policy } }: NodeStatusView,
  output: TextOutput,
): string {
  if (hasQuorum && known === 0) return 'not needed: the mesh has only application nodes'
  const count = `${reachable} of ${known} members here, ${needed} needed${members.alive > known ? '; application nodes do not count' : ''}`
  return hasQuorum
    ? `yes, ${count}`
    : `${output.style('red', 'lost')}, ${reachable < needed ? count : lostQuorumText({ reachable, known, needed })}; this node ${policyTexts[policy]}`
}

function alertsText({ alerts }: NodeStatusView, output: TextOutput): string {
  if (alerts.length === 0) return 'none'
  return alerts
    .map(
      ({ severity, summary, sinceWallMs }) =>
        `${output.style(severity === 'critical' ? 'red' : 'yellow', severity)} since ${formatTime(sinceWallMs)}: ${summary}`,
    )
    .join('\n')
}

/** Returns no fields while the mesh has no settings, and this node has cached none. */
function settingsFields({ settings }: NodeStatusView, output: TextOutput): Field[] {
  if (settings === undefined) return []
  const problems = settings.problems.map(
    ({ key, reason }) => `${output.style('red', key)}: ${reason}`,
  )
  if (settings.version === 0 && problems.length === 0) return []
  return [['Settings', [`of the whole mesh, version ${settings.version}`, ...problems].join('\n')]]
}

/** The counters that operators check first. The JSON has all of them. */
function counterFields(counters: NodeStatusView['counters']): Field[] {
  const of = (name: string): number => counters[name] ?? 0
  const count = (name: string): string => formatCount(of(name))
  const bytes = (name: string): string => formatBytes(of(name))
  const dropped = Object.keys(counters).filter((name) => name.startsWith('datagramsDropped'))
  return [
    [
      'Probes',
      `${counted(of('membershipPingsSent'), 'ping')}, ${counted(of('membershipAcksReceived'), 'ack')}, ${count('membershipPingsLost')} lost; ${counted(of('membershipPingRequestsSent'), 'indirect ping')}, ${count('membershipIndirectAcks')} of them helped`,
    ],
    [
      'Suspicions',
      `${count('membershipSuspicionsRaised')} raised here, ${count('membershipRefutations')} refuted, ${count('membershipSelfRefutations')} about this node; ${counted(of('membershipFailuresDeclared'), 'failure')} declared here`,
    ],
    [
      'Topology',
      `${counted(of('membershipTopologyChanges'), 'change')}, ${counted(of('membershipFlapsDamped'), 'member')} found flapping, ${counted(of('partitionsSuspected'), 'partition')} suspected`,
    ],
    [
      'Gossip',
      `${counted(of('membershipGossipPacketsSent'), 'packet')} sent, ${count('membershipGossipPacketsReceived')} received; ${counted(of('gossipAnnouncementsSent'), 'announcement')} sent, ${count('gossipAnnouncementsReceived')} received; ${counted(of('gossipSyncs'), 'sync')}`,
    ],
    [
      'Datagrams',
      `${count('datagramsSent')} sent (${bytes('datagramsSentBytes')}), ${count('datagramsReceived')} received (${bytes('datagramsReceivedBytes')}), ${formatCount(dropped.reduce((sum, name) => sum + of(name), 0))} dropped`,
    ],
  ]
}
