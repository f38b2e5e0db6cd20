/** Lets an operator give the writes of a primary that is gone to the local follower. */
import { formatDuration } from '../../../base/core/duration-text.ts'
import type { MeshError } from '../../../base/errors.ts'
import { pause } from '../../../base/time/clock.ts'
import { handoverError } from '../follow-error.ts'
import { isInForce, type WriterRecord } from './core/record.ts'
import { StoredRecord } from './stored-record.ts'
import type { Successor, SuccessorDeps } from './successor.ts'
import type { WriterLease } from './writer-lease.ts'

const POLL_MS = 100
const FORCING_MS_MAX = 60_000

/**
 * Yields what may be lost, then waits until the copy is the primary. An abort before the lease has
 * run out calls it off. @throws MeshError ERR_HANDOVER, ERR_NO_COORDINATION
 */
export async function* force(
  successor: Successor,
  deps: Pick<SuccessorDeps, 'replica' | 'mesh'>,
  signal: AbortSignal,
): AsyncGenerator<string, void, void> {
  const { replica, mesh } = deps
  const { database } = replica
  const { follower, identity } = successor
  const stored = new StoredRecord(database, identity, mesh)
  const found = await stored.ask({ kind: 'read' }, signal)
  if (found.kind !== 'found') throw stored.failure ?? signal.reason
  const { record } = found
  if (record === null || !isInForce(record.policy)) throw noRecordError(database)
  if (mesh.statusOf(record.writer.peerId) === 'up') throw aliveError(database, record)
  if (follower.served === null || follower.mayTakeOver === false)
    throw handoverError(
      `${mesh.self.name} cannot take the writes: ${replica.unready?.message ?? `peers.writes at ${record.writer.name} does not allow it`}`,
      `Run the command at another follower: rdb db:nodes ${database} shows them.`,
    )
  yield riskOf(record, successor, mesh.self.peerId)
  const untilMs = mesh.clock.nowMs() + FORCING_MS_MAX
  successor.force(true)
  try {
    while (replica.source === null) {
      signal.throwIfAborted()
      const known = successor.record ?? record
      if (!successor.isForced && known.writer.peerId !== mesh.self.peerId)
        throw aliveError(database, known)
      if (mesh.clock.nowMs() >= untilMs || replica.closing.aborted)
        throw handoverError(
          `the takeover of ${database} at ${mesh.self.name} has not finished`,
          'Look at rdb coordination:status and the log of this node, and run the command again.',
        )
      await pause(mesh.clock, POLL_MS, signal)
    }
  } finally {
    successor.force(false)
  }
}

/** Makes a primary go on with its file, although the mesh knows other data. @throws MeshError */
export async function* forceOwnFile(
  lease: WriterLease,
  signal: AbortSignal,
): AsyncGenerator<string, void, void> {
  yield 'The file of this node becomes the database. Writes that it lacks are given up, and each follower keeps its data until rdb db:follow --reset is run there.'
  await lease.acceptData(signal)
}

function riskOf(record: WriterRecord, { follower }: Successor, self: string): string {
  const { writer, follower: listed, epoch } = record
  if (listed?.peerId === self && follower.served?.epoch === epoch)
    return 'This copy is the synchronous follower, so no acknowledged write is lost.'
  const { stalenessMs } = follower
  const lost =
    stalenessMs === null
      ? `This copy has not heard of ${writer.name} since its start, so any number of writes may be lost.`
      : `Writes that ${writer.name} has taken in the last ${formatDuration(Math.ceil(stalenessMs))} may be lost.`
  const better = listed === null ? '' : ` The synchronous follower ${listed.name} has them all.`
  return `${lost} ${writer.name} keeps them aside if it returns.${better}`
}

export function noRecordError(database: string): MeshError {
  return handoverError(
    `coordination has no record of the writer of ${database} for this copy, so nothing would stop the old primary`,
    `Start the primary. If it is lost for good, save a copy with rdb db:export ${database} FILE, and serve that with role=primary.`,
  )
}

function aliveError(database: string, { writer }: WriterRecord): MeshError {
  return handoverError(
    `${writer.name} has the writes of ${database}, and is alive`,
    `Run rdb db:promote ${database} without --force, which loses nothing.`,
  )
}
