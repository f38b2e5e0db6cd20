/** Explains why a server that calls itself a primary gets no writes, and what to do. */
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import type { Refusal } from './core/primary-choice.ts'

export interface RefusedPrimary {
  readonly refusal: Refusal
  /** True for a source of followers; absent for a PostgreSQL server. */
  readonly isSource?: true
  readonly reason: string
  readonly nextStep: string
}

/** Explains why the mesh does not use a DuckDB file or data files that were followed. */
export function describeUnusedSource(
  refusal: Refusal,
  { database, inUse }: { readonly database: string; readonly inUse: PrimaryInUse | null },
): RefusedPrimary {
  const name = inUse?.name ?? 'another node'
  const reasons: Readonly<Record<Refusal, string>> = {
    starting: 'its node has just started and asks the others which copy is the source',
    replaced: `${name} has taken over from it (epoch ${inUse?.timeline ?? '?'})`,
    twin: `it has the identity and epoch of the source at ${name}, as after a data folder was copied`,
    stranger: `it never followed the source at ${name}, and may be a restored copy`,
    'other-system': `it is another database of that name than the one at ${name}`,
    'other-cluster': 'PostgreSQL servers serve the database of that name',
    outdated: 'a member has seen a newer source',
    behind: 'another copy has commits that it lacks',
    undecided: 'another copy claims to be the source, too',
  }
  const nextStep =
    refusal === 'starting'
      ? 'Wait a few seconds.'
      : `${refusal === 'replaced' ? 'After a takeover it follows by itself once it reaches the voters. Otherwise run' : 'Run'} rdb db:unregister ${database} and rdb db:follow ${database} on its node. If its data are the right ones, run rdb db:promote ${database} there instead.`
  return { refusal, isSource: true, reason: reasons[refusal], nextStep }
}

/** `address` is present for a listed server. */
export function describeRefusal(
  refusal: Refusal,
  {
    database,
    inUse,
    address,
  }: { readonly database: string; readonly inUse: PrimaryInUse | null; readonly address?: string },
): RefusedPrimary {
  const name = inUse?.name ?? 'another node'
  const where = address === undefined ? 'beside it' : `--to ${address} at each node that lists it`
  const choose = `If its data are the right ones, run rdb db:promote ${database} ${where}.`
  const follow = `Make it a replica of the server of ${name}, or stop it.`
  switch (refusal) {
    case 'starting':
      return {
        refusal,
        reason: 'its node has just started and asks the others which server is the primary',
        nextStep: 'Wait a few seconds.',
      }
    case 'replaced':
      return {
        refusal,
        reason: `the server of ${name} has replaced it (timeline ${inUse?.timeline ?? '?'})`,
        nextStep: `${follow} ${choose}`,
      }
    case 'outdated':
      return {
        refusal,
        reason: 'a replica or another node shows that a newer primary was promoted',
        nextStep: `Make it a replica of the new primary, or stop it. ${choose}`,
      }
    case 'undecided':
      return {
        refusal,
        reason:
          'several listed servers answer as primary, and this node has not seen which came last',
        nextStep: `Stop the one that lacks the latest writes. ${choose}`,
      }
    case 'behind':
      return {
        refusal,
        reason: 'a replica has commits that it lacks, so it may be an empty or restored server',
        nextStep: `Promote that replica, or take it off the list to give up those commits. ${choose}`,
      }
    case 'twin':
      return {
        refusal,
        reason: `it has the same timeline as the server of ${name}, but is another one, such as a copy or a second promoted replica`,
        nextStep: `${follow} ${choose}`,
      }
    case 'stranger':
      return {
        refusal,
        reason: `it was never seen as a replica of the server of ${name}, and may be a restored copy`,
        nextStep: `${follow} ${choose}`,
      }
    case 'other-cluster':
      return {
        refusal,
        reason:
          'several servers take the writes, and it is not known as one of them: its node lacks writers=all, or it is no member of their Citus cluster with metadata',
        nextStep: `Check the URL and the setting writers of the database on its node. A Citus worker must reach the first server in pg_dist_node once. ${choose}`,
      }
    case 'other-system':
      return {
        refusal,
        reason: `it belongs to another database system than the server of ${name}`,
        nextStep: `Check the URL of the database on its node. If the servers exchange their writes, set writers=all on every node. ${choose}`,
      }
  }
}
