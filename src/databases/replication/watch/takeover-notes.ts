/** The sentences about takeover and archive that `rdb db:nodes` and the dashboard show. */
import type { NodeView, TakeoverView } from '../../views.ts'
import { archiveText } from '../../archive/archive-text.ts'

export function withTakeoverNotes(nodes: readonly NodeView[]): NodeView[] {
  const rank = ({ replication }: NodeView): number =>
    2 * (replication?.epoch ?? 0) + Number(replication?.part === 'source')
  // The primary of the latest epoch knows best. While it is down, its followers have its record.
  const [best] = nodes
    .filter((node) => node.replication?.takeover)
    .sort((a, b) => rank(b) - rank(a))
  return nodes.map((node) => {
    const { part, takeover, archive, unmerged = [] } = node.replication ?? {}
    const kept = unmerged.map(
      (path) =>
        `${node.name} keeps commits that a takeover has left behind in ${path}. Compare that file with the database, then delete it.`,
    )
    const notes = [
      ...(node === best && takeover ? sentencesOf(takeover) : []),
      ...(archive
        ? [
            `${part === 'follower' ? `At ${node.name}, the` : 'The'} archive ${archiveText(archive)}.`,
          ]
        : []),
      ...kept,
    ]
    return notes.length === 0 ? node : { ...node, notes }
  })
}

function sentencesOf({ failover, sync, refusal, obstacle, ...view }: TakeoverView): string[] {
  const settings = `failover=${failover}, sync=${sync}${sync === 1 ? `, withoutFollower=${view.withoutFollower}` : ''}`
  if (refusal !== null)
    return [`Takeover (${settings}) is refused: ${refusal}. Nobody would take over now.`]
  const follower = view.synchronousFollower
  return [
    `Takeover: ${settings}.${sync === 1 ? ` Synchronous follower: ${follower ?? 'none'}.` : ''}`,
    obstacle === null
      ? `${follower ?? 'The freshest follower'} would take over now.`
      : `Nobody would take over now: ${obstacle}.`,
  ]
}
