/** Checks the way that the reads of a running node's clients take. */
import type { DatabaseCopyView, NodesView } from '../../../databases/views.ts'
import { problemOfAvoided, settingsProblem } from '../../../databases/copy-problems.ts'
import type { NodeStatusView } from '../../../node/status-view.ts'
import { cheapOverloadText, serversAllRemedy } from '../../../queries/routing/cheap-reads-text.ts'
import { formatPercent } from '../../output/format.ts'
import { type Finding, warn } from './finding.ts'

/** Fewer reads in five minutes cost too little to matter. */
const READS_MIN = 1_000
const RATIO_MIN = 0.25

export function tunnelFindings(
  views: ReadonlyArray<Pick<NodesView, 'database' | 'reads'>>,
  { cheapReads }: Pick<NodeStatusView, 'cheapReads'> = {},
): Finding[] {
  // `cheapReadsFinding` has given the remedy for the first of these databases.
  const advised = cheapReads?.overload?.databases[0]
  return views.flatMap(({ database, reads }) => {
    const { total = 0, shortThroughPeers: short = 0 } = reads ?? {}
    if (short < READS_MIN || short < RATIO_MIN * total) return []
    return warn(
      'databases',
      `${formatPercent((100 * short) / total)} of the reads of ${database} are short and pass through another node, which about doubles their cost at the server's host`,
      database === advised
        ? 'See the remedy for the overload by short reads.'
        : serversAllRemedy([database]),
    )
  })
}

/** Reports the databases whose reads wait for a distant primary, to see every commit. */
export function farPrimaryFindings(
  views: ReadonlyArray<Pick<NodesView, 'database' | 'reads'>>,
): Finding[] {
  return views.flatMap(({ database, reads }) =>
    reads?.questionMs === undefined
      ? []
      : warn(
          'databases',
          `reads of ${database} first wait ${Math.round(reads.questionMs)} ms for the distant primary, so that they see every commit`,
          `If they need only see this node's own writes, give ${database} the setting consistency=node here.`,
        ),
  )
}

/** Reports an overload by reads that are too cheap to forward, also for a while after its end. */
export function cheapReadsFinding({ cheapReads }: NodeStatusView): Finding | null {
  const overload = cheapReads?.overload ?? null
  return overload && warn('mesh', cheapOverloadText(overload), serversAllRemedy(overload.databases))
}

/** Names the copies that reads avoid: local ones, those of peers, and listed servers. */
export function avoidedFindings({ avoidedCopies = [] }: NodeStatusView): Finding[] {
  return avoidedCopies.map(({ database, name, reason, nextStep }) =>
    warn('databases', `the copy of ${database} at ${name} ${reason}`, nextStep),
  )
}

/** Names the settings of the replicas at peers, before any read has had to avoid them. */
export function peerSettingsFindings(
  { avoidedCopies = [] }: NodeStatusView,
  databases: ReadonlyArray<{ readonly name: string; readonly copies: readonly DatabaseCopyView[] }>,
): Finding[] {
  return databases.flatMap(({ name, copies }) =>
    copies.flatMap(({ peerId, node, isLocal, otherSettings }) => {
      const problem = isLocal ? null : settingsProblem(otherSettings)
      const isNamed = avoidedCopies.some((one) => one.database === name && one.peerId === peerId)
      if (problem === null || isNamed) return []
      return warn(
        'databases',
        `the copy of ${name} at ${node}: ${problem.reason}`,
        problem.nextStep,
      )
    }),
  )
}

/** Whether `avoidedFindings` reports this problem of a copy already. */
export function isOfAvoided(
  { avoidedCopies = [] }: NodeStatusView,
  reason?: string | null,
): boolean {
  return avoidedCopies.some((copy) => problemOfAvoided(copy).reason === reason)
}
