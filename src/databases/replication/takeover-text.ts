/** The sentences about takeover that `rdb db:nodes` and the dashboard show for a database. */
import type { NodeView } from '../views.ts'

export function takeoverSentences(nodes: readonly NodeView[]): string[] {
  const copies = nodes.flatMap(({ name, replication }) =>
    replication === undefined ? [] : { name, ...replication },
  )
  const kept = copies.flatMap(({ name, unmerged = [] }) =>
    unmerged.map(
      (path) =>
        `${name} keeps commits that a takeover has left behind in ${path}. Compare that file with the database, then delete it.`,
    ),
  )
  // The primary of the latest epoch knows best. While it is down, its followers have its record.
  const [best] = copies
    .filter(({ takeover }) => takeover !== undefined)
    .sort((a, b) => (b.epoch ?? 0) - (a.epoch ?? 0) || b.part.localeCompare(a.part))
  if (best?.takeover === undefined) return kept
  const { failover, sync, withoutFollower, synchronousFollower, refusal, obstacle } = best.takeover
  const settings = `failover=${failover}, sync=${sync}${sync === 1 ? `, withoutFollower=${withoutFollower}` : ''}`
  if (refusal !== null)
    return [`Takeover (${settings}) is refused: ${refusal}. Nobody would take over now.`, ...kept]
  const follower = sync === 1 ? ` Synchronous follower: ${synchronousFollower ?? 'none'}.` : ''
  return [
    `Takeover: ${settings}, in epoch ${best.epoch ?? 'unknown'}.${follower}`,
    obstacle === null
      ? `${synchronousFollower ?? 'The freshest follower'} would take over now.`
      : `Nobody would take over now: ${obstacle}.`,
    ...kept,
  ]
}
