/** Signals about the coordination group, etcd and fencing tokens, on which leases depend. */
import { majorityOf } from '../../coordination/raft/core/quorum.ts'
import type { GroupView, GroupVoterView } from '../../coordination/views.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import { AGREEMENT_FIRST, listOfNames, startAdvice, startOrRemoveAdvice } from './advice.ts'
import type { Signal } from './core/alert-book.ts'

export type AgreementStatus = Pick<MonitoredStatus, 'coordination' | 'etcd' | 'tokenProblem'>

const CONSEQUENCE = 'Leases end, and databases with failover or sync take no writes.'

/** Whether the group has no leader, or etcd fails. False in a mesh with neither. */
export function lacksAgreement({ coordination, etcd }: AgreementStatus): boolean {
  return etcd ? etcd.problem !== null : coordination?.leader === null
}

export function agreementSignals(
  node: string,
  status: AgreementStatus,
  members: readonly MemberView[],
): Signal[] {
  const { coordination, etcd, tokenProblem: detail } = status
  const signals = [leaderSignal(status, members)]
  if (detail !== undefined) {
    const advice = lacksAgreement(status) && { remedy: AGREEMENT_FIRST }
    signals.push({ rule: 'leasesRefused', node, value: 1, detail, ...advice })
  }
  if (!etcd && coordination?.leader) signals.push(...voterSignals(coordination, members))
  return signals
}

function leaderSignal(
  { coordination, etcd }: AgreementStatus,
  members: readonly MemberView[],
): Signal {
  const rule = 'noLeader'
  if (etcd?.problem) {
    const remedy = `${CONSEQUENCE} Repair etcd at ${etcd.server}, and check it: rdb coordination:status.`
    return { rule, value: 1, detail: `etcd fails (${etcd.problem})`, remedy }
  }
  if (etcd || coordination?.leader !== null) return { rule, value: 0 }
  const { down, failing, restored } = namesByState(coordination)
  const causes = [
    down.length > 0 &&
      (down.length > 1
        ? `its voters ${listOfNames(down)} are down`
        : `its voter ${listOfNames(down)} is down`),
    failing.length > 0 && `the disk fails on ${listOfNames(failing)}`,
    restored.length > 0 && `${listOfNames(restored)} cannot vote with a restored or damaged log`,
  ].filter((cause) => cause !== false)
  return {
    rule,
    value: 1,
    detail: `the coordination group has no leader, and ${causes.join(', and ') || 'its voters are up'}`,
    remedy: `${CONSEQUENCE} ${leaderAdvice(coordination, members)}`,
  }
}

function leaderAdvice(group: GroupView, members: readonly MemberView[]): string {
  if (group.spareVoters >= 0)
    return 'An election takes seconds. If this lasts, check the network: rdb reachability --mesh.'
  const { up, down, failing, restored } = namesByState(group)
  const steps = [
    ...(failing.length > 0 ? [`Free or repair the disk of ${listOfNames(failing)}.`] : []),
    ...(down.length > 0 ? [startAdvice(down, members)] : []),
  ]
  if (up.length + failing.length >= majorityOf(group.voters.length)) return steps.join(' ')
  // Every member names the same node, because two recoveries would make two groups.
  const survivor = up[0] ?? failing[0] ?? restored[0]
  const recover = down.length > 0 ? 'If they are gone for good, recover' : 'Recover'
  steps.push(
    survivor === undefined
      ? 'If all voters are gone for good, restore one from its backup: rdb restore --help.'
      : `${recover} the group once, which loses the leases, settings and takeovers that ${survivor} has not recorded. On ${survivor}: rdb coordination:recover --lose-what-others-agreed --node ${survivor}.`,
  )
  return steps.join(' ')
}

function namesByState({ voters }: GroupView) {
  const names = (is: (voter: GroupVoterView) => boolean): string[] =>
    voters
      .filter(is)
      .map(({ name }) => name)
      .toSorted()
  return {
    up: names(({ isUp }) => isUp),
    down: names(({ isUp, problem, hasLostLog }) => !isUp && problem === undefined && !hasLostLog),
    failing: names(({ problem }) => problem !== undefined),
    restored: names(({ hasLostLog }) => hasLostLog === true),
  }
}

/** Reports voters that were stopped, or whose disk fails. Failed members have their own alert. */
function voterSignals({ voters }: GroupView, members: readonly MemberView[]): Signal[] {
  return voters.flatMap(({ peerId, name, isUp, problem }): Signal[] => {
    const state = members.find(({ record }) => record.peerId === peerId)?.state ?? 'left'
    if (isUp || (problem === undefined && state !== 'left')) return []
    const signal = { rule: 'voterDown', subject: name, node: name, value: 1 } as const
    return problem === undefined
      ? [{ ...signal, detail: 'it does not run', remedy: startOrRemoveAdvice([name], members) }]
      : [{ ...signal, detail: problem }]
  })
}
