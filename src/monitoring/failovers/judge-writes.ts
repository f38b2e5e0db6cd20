/** Finds out whether writes have moved as planned, or why they are not going to move. */
import type { Database } from '../../databases/database.ts'
import type { TakeoverDeps } from '../../databases/replication/takeover/open-takeover.ts'
import { StoredRecord } from '../../databases/replication/takeover/stored-record.ts'
import { obstacleTo } from '../../databases/replication/watch/takeover-status.ts'
import type { WritesFinding } from './core/types.ts'

/** Returns null while that is open. */
export async function judgeWrites(
  database: Database,
  { from, holder }: { readonly from: string; readonly holder: string | null },
  deps: TakeoverDeps,
  signal: AbortSignal,
): Promise<WritesFinding | null> {
  const { agreement } = deps.coordination
  const { primary, offer } = database
  const copies = [{ ...deps.membership.self, offer, state: 'alive' }, ...database.candidates()]
  const old = copies.find(({ peerId }) => peerId === from)
  const hasMoved = holder !== null && holder !== from
  const isServer = (old?.offer?.engine ?? database.engineKindAt(holder ?? from)) !== 'duckdb'
  if (hasMoved && isServer) {
    // After a switchover the old server is a replica at once, or its node has left on purpose.
    const isPlanned =
      (old?.offer ?? null) === null || old?.offer?.server?.report?.state === 'standby'
    return { kind: isPlanned || primary?.peerId === from ? 'planned' : 'taken' }
  }
  const hasOthers = copies.some(
    (copy) => copy !== old && copy.state !== 'failed' && copy.offer?.server !== undefined,
  )
  if (!hasOthers) return { kind: 'stuck', why: 'no follower or replica is up' }
  if (isServer || primary === null) return null
  const stored = new StoredRecord(database.name, primary.system, { ...deps, agreement })
  const answer = agreement.isOpen ? await stored.ask({ kind: 'read' }, signal) : null
  if (answer !== null && answer.kind !== 'found') return null
  const record = answer?.record ?? null
  const isTaken = record?.cuts.some(({ nextEpoch }) => nextEpoch === primary.timeline) === true
  if (hasMoved) return { kind: isTaken ? 'taken' : 'planned' }
  if (record !== null && record.writer.peerId !== from) return null
  const why = record === null ? 'failover is manual' : obstacleTo(record, database, deps)
  return why === null ? null : { kind: 'stuck', why }
}
