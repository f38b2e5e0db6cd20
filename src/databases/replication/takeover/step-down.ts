/** Makes a follower of a primary that finds another writer in the record. */
import { pause, type Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import { statOf } from '../handover/primary-file.ts'
import { FAULTY, leaveFaultyFile, leaveFile, seedFollower } from '../handover/leaving.ts'
import { grantOf } from '../handover/saved-role.ts'
import type { Replica } from '../replica.ts'
import { readOrigin } from '../source/history-file.ts'
import type { Source } from '../source/source.ts'
import type { WriterRecord } from './core/record.ts'
import { hasUnmerged } from './core/succession.ts'
import { keepAside } from './keep-aside.ts'
import type { WriterLease } from './writer-lease.ts'

/** Stands for the id of a handover in the grant of a primary that was not asked. */
const TAKEN = 'takeover'
const RETRY_MS = 2_000

export interface SteppingDown {
  readonly replica: Replica
  readonly source: Source
  readonly lease: WriterLease
  readonly record: WriterRecord
  readonly clock: Clock
  readonly log: Log
}

/** The epoch of the record by which the copy has stepped down as primary; 0 if it has not. */
export function deposedIn({ savedRole }: Replica): number {
  const grant = grantOf(savedRole)
  return grant?.id === TAKEN ? grant.history.epoch : 0
}

/** Tries until it has succeeded, or the copy closes. */
export async function stepDown(deps: SteppingDown): Promise<void> {
  const { replica, source, record, clock, log } = deps
  const { database, closing } = replica
  let isLogged = false
  for (; !closing.aborted; await pause(clock, RETRY_MS, closing)) {
    try {
      await replica.untilSettled()
      await replica.exclusively(source, async () => {
        await replica.giving?.abandon()
        await (source.fault === null ? follow(deps) : followAnew(deps))
      })
      log.warn({ database }, `${record.writer.name} has taken over ${database}. This node follows.`)
      return
    } catch (error) {
      if (!isLogged && !replica.closing.aborted)
        log.warn(
          { database, err: error },
          `${record.writer.name} has taken over ${database}, and this node cannot follow yet. Check its disk: it needs room for three more copies of the file.`,
        )
      isLogged = true
    }
  }
}

async function follow({ replica, source, lease, record, log }: SteppingDown): Promise<void> {
  const { history, path } = source
  // Writes that are still running were never acknowledged, and will not be.
  const { mark } = await readOrigin(path)
  const left = { history, mark, hasWritten: lease.hasWritten, completeAt: source.completeAt }
  const isMerged = !hasUnmerged(record, left)
  // A takeover may have got the epoch that a handover gave to this copy, which never wrote in it.
  const epoch = Math.max(1, Math.min(history.epoch, record.epoch - 1))
  const follower = await replica.openFollower()
  try {
    if ((await seedFollower(source, follower, epoch)) === null)
      throw new Error('its file keeps changing')
    if (!isMerged) await keepAside(replica, follower, log)
  } catch (error) {
    await follower.remove()
    throw error
  }
  const granted = { ...history, epoch: record.epoch }
  const grant = { ...record.writer, id: TAKEN, history: granted, look: await statOf(path) }
  await replica.saveRole({ part: 'follower', grant, offer: null })
  follower.yieldTo(record.epoch, true)
  replica.becomeFollower(follower, leaveFile(replica, source, grant))
}

/** Fetches the whole database, and keeps the faulty file. No later primary overwrites it. */
async function followAnew({ replica, source, record }: SteppingDown): Promise<void> {
  const { history } = source
  const follower = await replica.openFollower()
  const granted = { ...history, epoch: record.epoch }
  const grant = { ...record.writer, id: TAKEN, history: granted, look: FAULTY }
  await replica.saveRole({ part: 'follower', grant, offer: null })
  follower.yieldTo(record.epoch, true)
  replica.becomeFollower(follower, leaveFaultyFile(replica, source))
}
