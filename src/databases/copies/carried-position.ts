/**
 * Positions that an application carries from one session to another, as in a cookie. Anybody may
 * have written such a value, so no read waits for it until a copy has shown that it exists.
 */
import { MeshError, notStarted } from '../../base/errors.ts'
import { isAtOrBefore, isSameTimeline, readPosition } from '../../query-protocol/core/position.ts'
import type { Database } from '../database.ts'
import type { Copy } from './copy.ts'

/**
 * Returns the position that reads must wait for, in order to see what `text` stands for.
 * @throws MeshError ERR_OPTION_INVALID, ERR_WRITE_LOST, and ERR_TOO_STALE without a primary
 */
export async function checkCarried(database: Database, text: string): Promise<string> {
  const wanted = readPosition(text)
  if (wanted === null) throw invalid(`${JSON.stringify(text)} is no position`)
  const { positions } = database.reads
  const isCurrent = !positions.isSuperseded(text)
  if (isCurrent && isAtOrBefore(text, positions.lastOfPrimary)) return text
  const near = await nearestPosition(database)
  if (isCurrent && isAtOrBefore(text, near)) return text
  const committed = await positions.sample()
  const known = readPosition(committed ?? near ?? '')
  if (known !== null && known.system !== wanted.system)
    throw invalid(`${text} is a position of another database system than ${database.name}`)
  if (committed === null || known === null)
    throw new MeshError('ERR_TOO_STALE', `no copy of ${database.name} is known to have ${text}`, {
      nextStep: 'Try again when the primary answers, or go on without reedbase.after.',
      details: { started: 'no' },
    })
  if (isAtOrBefore(text, committed)) return text
  // The primary's answer covers all commits, but PostgreSQL's log may go on beyond the last one.
  const primary = database.copyAt(database.questions.answering() ?? '')
  const isEarlier = wanted.timeline < known.timeline
  const mayExist =
    isEarlier || (isSameTimeline(text, committed) && primary?.engineKind === 'postgres')
  if (mayExist && (await primary?.reaches(text)) === true) return committed
  if (!isEarlier)
    throw invalid(`${text} lies in the future of ${database.name}, which is at ${committed}`)
  throw new MeshError(
    'ERR_WRITE_LOST',
    `a failover of ${database.name} may have lost the write at ${text}`,
    {
      nextStep: 'Drop this position, and write again what is missing.',
      details: { started: 'no', position: committed },
    },
  )
}

/** Returns a position that covers all writes through this node. @throws MeshError */
export async function positionOfWrites(
  database: Pick<Database, 'isReplicated' | 'name' | 'reads'>,
): Promise<string> {
  const { positions } = database.reads
  const position = await (database.isReplicated ? positions.written() : positions.sample())
  if (position !== null) return position
  throw notStarted('ERR_TOO_STALE', `the primary of ${database.name} does not tell its position`)
}

async function nearestPosition(database: Database): Promise<string | null> {
  const { local, listed, reads } = database
  if (local?.ready === true) return await reads.positions.shownHere()
  const ids = [
    ...listed.map(({ address }) => address),
    ...database.candidates().map(({ peerId }) => peerId),
  ]
  const distanceMs = (id: string): number => database.copyAt(id)?.roundTripMs ?? Number.MAX_VALUE
  const [nearest] = ids
    .filter((id) => database.copyAt(id)?.ready === true && !reads.silence.isSilent(id))
    .sort((one, other) => distanceMs(one) - distanceMs(other))
  if (nearest === undefined) return null
  return await reads.silence.unlessSilent(nearest, () => (database.copyAt(nearest) as Copy).shown())
}

function invalid(message: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, {
    nextStep: 'Set reedbase.after to what SHOW reedbase.position has given for this database.',
    details: { started: 'no' },
  })
}
