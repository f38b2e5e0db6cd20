/** Checks the mesh as a running node sees it: health, versions, clocks, keys and paths. */
import { versionText } from '../../../base/core/version-text.ts'
import type { DatabaseView, ReplicationView } from '../../../databases/views.ts'
import { ALERT_RULES } from '../../../monitoring/alerts/core/rules.ts'
import { conditionOf, remedyOf } from '../../../monitoring/alerts/core/alert-text.ts'
import { quorumAdvice } from '../../../monitoring/alerts/mesh-signals.ts'
import { outageSignals } from '../../../monitoring/alerts/outage-signals.ts'
import { rivalPrimaries } from '../../../databases/writer/rival-primaries.ts'
import { overloadConsequence } from '../../../queries/routing/overload-consequence.ts'
import type { NodeStatusView } from '../../../node/status-view.ts'
import type { MemberView, ReachabilityView } from '../../../mesh/membership/views.ts'
import type { KeysView } from '../../../mesh/membership/keys/views.ts'
import { counted, listed } from '../../output/format.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { isOnLoopback, pathProblem } from '../../output/path-problem.ts'
import { LONG_READS_REMEDY, longReadsText } from '../../output/reads-text.ts'
import { probationText } from '../../output/probation-text.ts'
import { lostQuorumText } from '../../../mesh/membership/partitions/count-text.ts'
import { activityText } from '../../output/replication-text.ts'
import { isUp } from '../../output/state-text.ts'
import { fail, type Finding, ok, warn } from './finding.ts'
import type { PathCheckView } from '../../../mesh/membership/reachability/path-checks.ts'
import { pathCheckFindings } from './path-checks.ts'
import {
  avoidedFindings,
  cheapReadsFinding,
  isOfAvoided,
  peerSettingsFindings,
} from './read-checks.ts'
import { recoveryNote } from '../../../mesh/load/core/overload-text.ts'

/** Network delay alone can explain a smaller clock difference. */
const skewMsNoted = 2_000
const skewMsHarmful = 30_000
const listedMax = 5

export interface MeshAnswers {
  readonly status: NodeStatusView
  readonly members: readonly MemberView[]
  readonly databases: readonly DatabaseView[]
  readonly keys: KeysView
  readonly reachability: ReachabilityView
  readonly pathChecks: readonly PathCheckView[]
}

/** @param options.version the version and build of this command */
export function meshFindings(
  answers: MeshAnswers,
  { version }: { readonly version: string },
): Finding[] {
  const { status, members, keys, reachability, pathChecks } = answers
  const loopback = loopbackFinding(answers)
  const up = members.filter(isUp)
  return [
    ...nodeFindings(status, members, version),
    ...outageFindings(answers),
    ...longReadFindings(answers),
    ...peerSettingsFindings(status, answers.databases),
    versionFinding(up),
    ...clockFindings(members),
    ...keyFindings(keys),
    ...(loopback === null ? pathFindings(reachability, pathChecks) : [loopback]),
  ]
}

function nodeFindings(
  status: NodeStatusView,
  members: readonly MemberView[],
  version: string,
): Finding[] {
  const { quorum, partition, localHealth, listen, http } = status
  const running = versionText(status.version, status.build)
  const addresses = [...listen.tcpMultiaddrs, `udp ${listen.udp}`, ...(http === null ? [] : [http])]
  return [
    ok('ports', `the node listens on ${addresses.join(', ')}`),
    running === version
      ? null
      : warn(
          'versions',
          `the node runs version ${running}, but this command is version ${version}`,
          'Restart the node: rdb restart. If it runs from another installation, first stop it: rdb stop',
        ),
    quorum.hasQuorum
      ? ok(
          'mesh',
          quorum.known === 0
            ? 'application nodes need no quorum'
            : `quorum: ${quorum.reachable} of ${quorum.known} members are here`,
        )
      : fail(
          'mesh',
          quorum.reachable < quorum.needed
            ? `quorum lost: ${quorum.reachable} of ${quorum.known} members are here, ${quorum.needed} are needed`
            : `quorum lost: ${lostQuorumText(quorum)}`,
          quorumAdvice(members, quorum),
        ),
    partition === null || partition.away === 0
      ? null
      : fail(
          'mesh',
          `network partition: ${counted(partition.away, 'member is', 'members are')} away`,
          'See who reaches whom: rdb reachability --mesh',
        ),
    localHealth.score === 0
      ? null
      : warn(
          'mesh',
          `this node runs late or misses answers (local health ${localHealth.score} of ${localHealth.max})`,
          'Check its load with rdb top. Give it more CPU or fewer queries.',
        ),
    ...(status.probations ?? [])
      .slice(0, listedMax)
      .map((one) =>
        warn(
          'mesh',
          probationText(one),
          `It ends by itself unless that happens again. Check the load and the network of ${one.name}.`,
        ),
      ),
    status.joinProblem === undefined
      ? null
      : warn(
          'mesh',
          `this node is alone: ${status.joinProblem.reason}`,
          status.joinProblem.nextStep,
        ),
    overloadFinding(status, members),
    cheapReadsFinding(status),
    status.nameConflict
      ? warn(
          'mesh',
          `another member is also called ${status.name}`,
          'Give each node its own --name.',
        )
      : null,
    ...avoidedFindings(status),
    ...status.databases
      .filter(({ problem }) => !isOfAvoided(status, problem?.reason))
      .map(copyFinding),
    ...serverFindings(status),
    ...alertFindings(status),
    ...settingFindings(status),
    ...primaryFindings(members),
    ...status.refusedPrimaries.map(({ database, node, isSource, reason, nextStep }) =>
      fail(
        'databases',
        isSource === true
          ? `${node} is a second source of ${database}, which the mesh does not use: ${reason}`
          : `the server of ${node} is a second primary of ${database} and gets no writes: ${reason}`,
        nextStep,
      ),
    ),
  ].filter((finding) => finding !== null)
}

/** Reports what stops or endangers writes and leases now, whether or not its alert has fired. */
function outageFindings({ status, members, databases }: MeshAnswers): Finding[] {
  const facts = { status, members, databases, events: [], partition: null }
  const signals = outageSignals(status.name, { ...facts, monotonicOf: (wallMs) => wallMs })
    // The check of the data folder lists the unmerged files.
    .filter(
      ({ rule, value }) => value === 1 && ALERT_RULES[rule].unit === 'state' && rule !== 'unmerged',
    )
  return [...Map.groupBy(signals, ({ rule }) => rule).values()]
    .flatMap((ofRule) => ofRule.slice(0, listedMax))
    .map((signal) => {
      const { rule, subject = '', node = null, detail = '' } = signal
      const text = conditionOf({ rule, subject, node, detail, value: 1, threshold: 0 })
      const report = ALERT_RULES[rule].severity === 'critical' ? fail : warn
      return report('alerts', text, remedyOf(signal))
    })
}

/** Alerts about what only the node itself can check. */
const alertRules = new Set(['certificate', 'disk'])

function alertFindings({ alerts }: NodeStatusView): Finding[] {
  return alerts
    .filter(({ rule, summary }) => alertRules.has(rule) && !summary.startsWith('Fire drill:'))
    .slice(0, listedMax)
    .map(({ severity, summary }) => ({
      area: 'alerts',
      level: severity === 'critical' ? 'fail' : 'warn',
      text: summary,
      // The summary ends with the next step.
      remedy: null,
    }))
}

function settingFindings({ settings }: NodeStatusView): Finding[] {
  if (settings === undefined) return []
  const { version, problems } = settings
  if (problems.length > 0)
    return problems.map(({ key, reason, nextStep }) =>
      warn('settings', `the mesh's setting ${key} does not apply here: ${reason}`, nextStep),
    )
  return version === 0
    ? []
    : [ok('settings', `the settings of the whole mesh apply here, version ${version}`)]
}

function primaryFindings(members: readonly MemberView[]): Finding[] {
  return rivalPrimaries(members).map(({ database, nodes }) =>
    fail(
      'databases',
      `${database} has ${nodes.length} primaries, whose data drift apart: ${listed(nodes, listedMax)}`,
      'Keep the one with the right data. Restart the others without role=primary, on a copy of its file.',
    ),
  )
}

function longReadFindings({ databases }: MeshAnswers): Finding[] {
  const cancelling = databases.flatMap(({ copies }) => copies.filter((copy) => copy.mayCancelReads))
  const names = [...new Set(cancelling.map(({ node }) => node))]
  return names.length === 0 ? [] : [warn('databases', longReadsText(names), LONG_READS_REMEDY)]
}

function copyFinding({
  name,
  ready,
  problem = null,
  writeProblem,
  replication,
}: NodeStatusView['databases'][number]): Finding | null {
  if (replication?.part === 'follower') return followerFinding(name, replication)
  // `outageFindings` reports these, with advice that fits the state of coordination.
  if (writeProblem !== undefined || (ready && replication?.takeover?.refusal)) return null
  if (ready)
    return problem === null
      ? null
      : warn('databases', `${name} on this node: ${problem.reason}`, problem.nextStep)
  return problem === null
    ? fail('databases', `${name} is not ready on this node`, 'See why in its log: rdb monitor')
    : fail('databases', problem.reason, problem.nextStep)
}

/** Leaves out servers that are down or avoided, and second primaries: they have other findings. */
function serverFindings(status: NodeStatusView): Finding[] {
  const { listedServers, refusedPrimaries } = status
  return listedServers.flatMap(({ database, name, role, ready, lagMs, statusReason, nextStep }) => {
    if (!ready || refusedPrimaries.some((one) => one.database === database && one.node === name))
      return []
    if (isOfAvoided(status, statusReason)) return []
    const text = `the ${role} of ${database} at ${name}`
    const { above, remedy } = ALERT_RULES.serverLag
    if (nextStep !== null) return warn('databases', `${text}: ${statusReason}`, nextStep)
    return lagMs === null || lagMs < above
      ? ok('databases', `${text} answers`)
      : warn('databases', `${text} is ${formatDuration(lagMs)} behind`, remedy)
  })
}

function followerFinding(name: string, follower: ReplicationView): Finding {
  const { activity, lagMs, problem } = follower
  const text = `the copy of ${name} on this node is ${activityText(follower)}`
  const isStopped = activity === 'stuck' || activity === 'refusing'
  if (problem !== null)
    return (isStopped ? fail : warn)('databases', `${text}: ${problem.reason}`, problem.nextStep)
  if (activity === 'mending')
    return warn('databases', `${text}: its files had changed`, 'Change files only at the source.')
  return lagMs === null || lagMs < ALERT_RULES.followerLag.above
    ? ok('databases', text)
    : warn('databases', `${text}, ${formatDuration(lagMs)} behind`, ALERT_RULES.followerLag.remedy)
}

function overloadFinding(
  { load, cheapReads }: NodeStatusView,
  members: readonly MemberView[],
): Finding | null {
  if (!load.overloaded) return null
  const figures = `CPU ${Math.round(load.cpuPercent)}%, memory ${Math.round(load.memoryPercent)}%${recoveryNote(load)}`
  if (load.drill)
    return warn(
      'mesh',
      `this node is overloaded during a drill (${figures})`,
      'End it: rdb drill --end',
    )
  const consequence = overloadConsequence(members, cheapReads)
  return warn(
    'mesh',
    `this node is overloaded (${figures})`,
    `Check its load with rdb top${consequence === null ? '' : `; ${consequence}`}.`,
  )
}

function versionFinding(up: readonly MemberView[]): Finding {
  const different = (versionOf: (member: MemberView) => string | number): string | null =>
    new Set(up.map(versionOf)).size > 1
      ? listed(
          up.map((member) => `${member.name} ${versionOf(member)}`),
          listedMax,
        )
      : null
  const software = different(({ record }) =>
    versionText(record.softwareVersion, record.softwareBuild),
  )
  if (software !== null)
    return warn(
      'versions',
      `members run different versions: ${software}`,
      'This is fine during an upgrade. Then bring all of them to the newer version.',
    )
  const { softwareVersion = '', softwareBuild, wireVersion = '' } = up[0]?.record ?? {}
  return ok(
    'versions',
    `${up.length === 1 ? 'this member runs' : `all ${up.length} members run`} version ${versionText(softwareVersion, softwareBuild)}, protocol version ${wireVersion}`,
  )
}

function clockFindings(members: readonly MemberView[]): Finding[] {
  const known = members.flatMap(({ name, clockAheadMs }) =>
    typeof clockAheadMs === 'number' ? [{ name, aheadMs: clockAheadMs }] : [],
  )
  const off = known.filter(({ aheadMs }) => Math.abs(aheadMs) >= skewMsNoted)
  const [first] = off
  if (known.length === 0) return []
  if (first === undefined)
    return [
      ok(
        'clock',
        `agrees with ${counted(known.length, 'other member')} within ${formatDuration(skewMsNoted)}`,
      ),
    ]
  // If most members differ in the same direction, the clock of this host is wrong.
  const isHere =
    known.length > 1 &&
    off.length > known.length / 2 &&
    new Set(off.map(({ aheadMs }) => Math.sign(aheadMs))).size === 1
  const text = isHere
    ? `the clock of this host is ${formatDuration(Math.abs(first.aheadMs))} ${first.aheadMs > 0 ? 'ahead of' : 'behind'} those of ${off.length} of ${known.length} other members`
    : `clocks differ: ${listed(
        off.map(
          ({ name, aheadMs }) =>
            `${name} is ${formatDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'behind' : 'ahead'}`,
        ),
        listedMax,
      )}`
  const isHarmful = off.some(({ aheadMs }) => Math.abs(aheadMs) >= skewMsHarmful)
  return [
    (isHarmful ? fail : warn)(
      'clock',
      text,
      'Synchronize the clocks with a time service: timedatectl set-ntp true; check it with timedatectl timesync-status',
    ),
  ]
}

function keyFindings({ fingerprints: own, members }: KeysView): Finding[] {
  // Nodes without a key have none to compare. The check of the data folder reports the lack.
  if (own.length === 0) return []
  const asked = members.filter((member) => member.isUp)
  const silent = asked.filter(({ fingerprints }) => fingerprints === null)
  const different = asked.filter(({ fingerprints, agrees }) => fingerprints !== null && !agrees)
  const findings: Finding[] = []
  if (different.length > 0)
    findings.push(
      fail(
        'keys',
        `${listed(
          different.map(({ name }) => name),
          listedMax,
        )} ${different.length === 1 ? 'has' : 'have'} other keys than this node, or another key in use`,
        'Compare them with rdb keys:list --mesh, then send those of this node: rdb keys:install',
      ),
    )
  if (silent.length > 0)
    findings.push(
      warn(
        'keys',
        listed(
          silent.map(({ name, problem }) => `${name}: ${problem ?? 'no answer'}`),
          listedMax,
        ),
        'Ask again: rdb keys:list --mesh',
      ),
    )
  if (asked.length > 0 && findings.length === 0)
    findings.push(
      ok(
        'keys',
        `${asked.length === 1 ? 'the other member has' : `all ${asked.length} other members have`} the same keys`,
      ),
    )
  return findings
}

/** A node on loopback cannot talk to other hosts, whatever their firewalls allow. */
function loopbackFinding({ status: { listen }, reachability }: MeshAnswers): Finding | null {
  const remote = reachability.paths
    .filter(
      ({ state, finding }) =>
        state === 'failed' || (state !== 'left' && finding !== 'direct' && finding !== 'unknown'),
    )
    .filter(({ udp, denied }) => !denied && !isOnLoopback(udp))
    .map(({ name }) => name)
  if (!isOnLoopback(listen.udp) || remote.length === 0) return null
  return fail(
    'reachability',
    `this node listens on loopback only (${listen.udp}), so ${listed(remote, listedMax)} cannot reach it`,
    `Listen on the addresses of this host: rdb restart --listen 0.0.0.0${listen.udp.slice(listen.udp.lastIndexOf(':'))}`,
  )
}

function pathFindings(
  { name: here, paths, mesh }: ReachabilityView,
  checks: readonly PathCheckView[],
): Finding[] {
  const up = paths.filter((path) => isUp(path) && !path.denied)
  const findings = up
    .map((path) => pathProblem(path, here))
    .filter((problem) => problem !== null)
    .slice(0, listedMax)
    .map(({ text, remedy }) => fail('reachability', text, remedy))
  findings.push(...pathCheckFindings(checks))
  if (mesh !== null && mesh.degraded.length > 0) {
    const count = mesh.degraded.length + mesh.omitted
    const pairs = mesh.degraded.map(({ from, to, finding }) => `${from} → ${to} ${finding}`)
    findings.push(
      warn(
        'reachability',
        `${counted(count, 'path between members is', 'paths between members are')} degraded: ${listed(pairs, listedMax)}`,
        'See all of them: rdb reachability --mesh',
      ),
    )
  }
  if (mesh !== null && mesh.silent.length > 0)
    findings.push(
      warn(
        'reachability',
        `${listed(
          mesh.silent.map(({ name }) => name),
          listedMax,
        )} did not report which members they reach`,
        'Ask again: rdb reachability --mesh',
      ),
    )
  if (findings.some(({ level }) => level !== 'ok')) return findings
  // Failed members have findings of their own.
  if (up.length === 0 && paths.some(({ state }) => state === 'failed')) return []
  if (up.length === 0)
    return [
      warn(
        'reachability',
        'this node knows no other member',
        'Connect it to the mesh with --seed, unless it should run alone.',
      ),
    ]
  const others =
    up.length === 1
      ? 'the other member and this node'
      : `all ${up.length} other members and this node`
  return [ok('reachability', `${others} reach each other over UDP and TCP`), ...findings]
}
