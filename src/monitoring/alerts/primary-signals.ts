/** Signals about databases with more than one primary. */
import type { Signal } from './core/alert-book.ts'
import { RIVALRY_MS } from '../../databases/replication/core/first-primary.ts'
import { isFormerSource, rivalPrimaries } from '../../databases/writer/rival-primaries.ts'
import type { MonitoredStatus } from '../status-view.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import { listOfNames } from './advice.ts'

/** A DuckDB primary that was taken over fails, or steps down by itself, within this time. */
const STEP_DOWN_MS = 60_000

/** Returns one signal per database, whether its second primary takes writes or is refused. */
export function primarySignals(
  members: readonly MemberView[],
  { refusedPrimaries }: Pick<MonitoredStatus, 'refusedPrimaries'>,
): Signal[] {
  const isFormer = (node: string | null, database: string): boolean =>
    (members.find(({ name }) => name === node)?.record.databases ?? []).some(
      (offer) => offer.name === database && isFormerSource(offer, members),
    )
  const found = [
    ...rivalPrimaries(members).map(({ database, nodes }) => ({
      database,
      // Nobody but the user knows which of them has the right data.
      node: null,
      // The later of two primaries needs a moment to step back.
      graceMs: 2 * RIVALRY_MS,
      text: `${listOfNames(nodes)} take writes, and their data drift apart`,
    })),
    ...refusedPrimaries.map(({ database, node, isSource, reason }) => ({
      database,
      node,
      graceMs: isFormer(node, database) ? STEP_DOWN_MS : 0,
      text: `${isSource === true ? `the copy on ${node} is not used` : `the server of ${node} gets no writes`}: ${reason}`,
    })),
  ]
  return [...Map.groupBy(found, ({ database }) => database)].map(([subject, problems]) => ({
    rule: 'primaries',
    subject,
    node: problems[0]?.node ?? null,
    value: 1,
    graceMs: Math.min(...problems.map(({ graceMs }) => graceMs)),
    detail: problems.map(({ text }) => text).join('; '),
  }))
}
