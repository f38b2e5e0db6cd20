/**
 * Positions that an application carries from one session to another, as in a cookie. Anybody may
 * have written such a value, so no read waits for it until a copy has shown that it exists.
 */
import { MeshError, notStarted } from '../../base/errors.ts'
import { pause, type Clock } from '../../base/time/clock.ts'
import { isAtOrBefore, isSameTimeline, readPosition } from '../../query-protocol/core/position.ts'
import type { Database } from '../database.ts'
import type { Copy } from './copy.ts'
import { SILENT_PRIMARY_MS } from './read-positions.ts'

const ASK_AGAIN_MS = 100

export interface Waiting {
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** `position` is what reads must wait for if it is there, and otherwise the primary's. */
type Finding =
  | { readonly fate: 'there' | 'lost' | 'future' | 'foreign'; readonly position: string }
  | { readonly fate: 'unknown' }

/**
 * Returns the position that reads must wait for, in order to see what `text` stands for. While its
 * fate is not known, this waits for the primary as a `strong` read does.
 * @throws MeshError ERR_OPTION_INVALID, ERR_WRITE_LOST, and ERR_TOO_STALE without a primary
 */
export async function checkCarried(
  database: Database,
  text: string,
  { clock, signal }: Waiting,
): Promise<string> {
  if (readPosition(text) === null) throw invalid(`${JSON.stringify(text)} is no position`)
  const [{ name }, untilMs] = [database, clock.nowMs() + SILENT_PRIMARY_MS]
  let found = await find(database, text)
  while (found.fate === 'unknown' && clock.nowMs() < untilMs && !signal.aborted) {
    await pause(clock, ASK_AGAIN_MS, signal)
    found = await find(database, text)
  }
  switch (found.fate) {
    case 'there':
      return found.position
    case 'foreign':
      throw invalid(`${text} is a position of another database system than ${name}`)
    case 'future':
      throw invalid(`${text} lies in the future of ${name}, which is at ${found.position}`)
    case 'lost':
      throw new MeshError(
        'ERR_WRITE_LOST',
        `a failover of ${name} has lost the end of its log, and so may have lost the write at ${text}`,
        {
          nextStep: 'Drop this position, and write again what is missing.',
          details: { started: 'no', position: found.position },
        },
      )
    case 'unknown':
      throw new MeshError('ERR_TOO_STALE', `no copy of ${name} is known to have ${text} yet`, {
        nextStep:
          'Try again when the primary answers. The write may well be there, so do not repeat it.',
        details: { started: 'no' },
      })
  }
}

async function find(database: Database, text: string): Promise<Finding> {
  const { positions } = database.reads
  const there = { fate: 'there', position: text } as const
  const isCurrent = !positions.isSuperseded(text)
  if (isCurrent && isAtOrBefore(text, positions.currentOfPrimary)) return there
  const near = await nearestPosition(database)
  if (isCurrent && isAtOrBefore(text, near)) return there
  const position = await positions.sample()
  const [wanted, known] = [readPosition(text), readPosition(position ?? near ?? '')]
  if (wanted === null || known === null) return { fate: 'unknown' }
  if (known.system !== wanted.system) return { fate: 'foreign', position: position ?? '' }
  if (position === null) return { fate: 'unknown' }
  if (isAtOrBefore(text, position)) return there
  const primary = database.questions.primaryCopy()
  if (wanted.timeline < known.timeline)
    return { fate: (await primary?.fateOf(text)) ?? 'unknown', position }
  if (!isSameTimeline(text, position) || primary?.engineKind !== 'postgres')
    return { fate: 'future', position }
  // The primary's answer covers all commits, but PostgreSQL's log may go on beyond the last one.
  if ((await primary.reaches(text)) === true) return { fate: 'there', position }
  return (await positions.sample()) === null ? { fate: 'unknown' } : { fate: 'future', position }
}

/** Returns a position that covers all writes through this node. @throws MeshError */
export async function positionOfWrites(
  database: Pick<Database, 'isReplicated' | 'name' | 'reads'>,
): Promise<string> {
  const { reads, isReplicated } = database
  const { positions } = reads
  const position = await reads.lasting(isReplicated ? positions.written() : positions.sample())
  if (position !== null) return position
  throw notStarted('ERR_TOO_STALE', `the primary of ${database.name} does not tell its position`)
}

async function nearestPosition(database: Database): Promise<string | null> {
  const { local, reads } = database
  if (local?.ready === true) return await reads.positions.shownHere()
  const nearest = database.nearestCopy()
  if (nearest === undefined) return null
  return await reads.silence.unlessSilent(nearest, () => (database.copyAt(nearest) as Copy).shown())
}

function invalid(message: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, {
    nextStep: 'Set reedbase.after to what SHOW reedbase.position has given for this database.',
    details: { started: 'no' },
  })
}
