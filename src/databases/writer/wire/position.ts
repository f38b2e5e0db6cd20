/**
 * `/reedbase/position/1.0`: asks a member about the log of its copy of a database.
 *
 * - `NAME`: how far has the primary written its log?
 * - `NAME committed`: which position covers every commit of the primary, also asynchronous ones?
 * - `NAME shown`: which position covers all that the copy has shown to reads?
 *   The response is `overdue` while the copy has left this question unanswered for a second.
 * - `NAME SYSTEM/TIMELINE/LSN`: does the copy have this position, or get it within a moment?
 *   The response is `unsent` if it lacks an asynchronous commit that the primary has not sent.
 * - `NAME commits:POSITION:REPLAYED:ENDED`: which commits may a replica lack that has replayed the
 *   LSN, and at which all transactions below the ID have ended? The response is
 *   `FLUSHED:slow:ID,…`, or with `soon` for a primary that flushes often.
 * - `NAME fate:POSITION`: has the primary kept this position? `there`, `lost` or `unknown`.
 * - `NAME staleness:LIMIT`: how old may the copy's data be? Both are in milliseconds.
 * - `NAME standbys`: how far have the primary's synchronous standbys confirmed its log? The
 *   response is `FLUSHED:CONFIRMED:flowing`, the same with `stalled`, or `none`.
 * - `NAME sighting`: does the member reach the primary? The response is `up:POSITION` with its last
 *   commit, or `stopped:POSITION` or `silent:POSITION` with what the member's copy has received.
 * - `NAME defaults`, `NAME defaults-stamp:START` and `NAME carry:SETTING,…`: see defaults.ts.
 *
 * Any other response is `SYSTEM/TIMELINE/LSN`. If there is none, it is empty for the first request
 * and `-` for the others. An unknown request gets an empty response.
 */
import {
  type CommitQuestion,
  type Commits,
  idsIn,
} from '../../../engines/postgres/commits/recent-commits.ts'
import type { StandbysAnswer } from '../../../engines/postgres/commits/standbys.ts'
import {
  parseLsn,
  readPosition,
  writeLsn,
  writePosition,
} from '../../../query-protocol/core/position.ts'
import { databaseNameForm } from '../../../base/name-forms.ts'
import type { Sighting } from '../../copies/outage/verdict.ts'
import { decodeSettingsQuestion } from './defaults.ts'

export const POSITION_PROTOCOL = '/reedbase/position/1.0'
/** The same questions as requests of the product, which need no new stream each. */
export const POSITION_TYPE = 'reedbase.position'
/** Maximum size of a request and of a response. */
export const POSITION_BYTES_MAX = 4_096
export const COMMITTED = 'committed'
export const SHOWN = 'shown'
export const SIGHTING = 'sighting'
export const FATE = 'fate:'
export const STALENESS = 'staleness:'
export const STANDBYS = 'standbys'
/** Asks a DuckDB primary to open its file. The answer is this word, or `NO_POSITION`. */
export const OPEN = 'open'
export const NO_POSITION = '-'
export const OVERDUE = 'overdue'
export const UNSENT = 'unsent'

export interface PositionRequest {
  readonly database: string
  /** `COMMITTED`, a position, or null for the written position. */
  readonly about: string | null
}

export function encodePositionRequest({ database, about }: PositionRequest): Uint8Array {
  return Buffer.from(about === null ? database : `${database} ${about}`)
}

/** Returns null for a malformed request. */
export function decodePositionRequest(request: Uint8Array | string): PositionRequest | null {
  const text = typeof request === 'string' ? request : Buffer.from(request).toString('latin1')
  const [database = '', about = null, ...rest] = text.split(' ')
  const isKnown =
    about === null ||
    [COMMITTED, SHOWN, SIGHTING, STANDBYS, OPEN].includes(about) ||
    decodeSettingsQuestion(about) !== null ||
    /^defaults-stamp:\d{0,20}$/.test(about) ||
    readPosition(about.startsWith(FATE) ? about.slice(FATE.length) : about) !== null ||
    /^staleness:\d{1,15}$/.test(about) ||
    decodeCommitQuestion(about) !== null
  return databaseNameForm.test(database) && isKnown && rest.length === 0
    ? { database, about }
    : null
}

export function encodeCommitQuestion({ wanted, replayed, endedBelow }: CommitQuestion): string {
  return `commits:${writePosition(wanted)}:${writeLsn(replayed)}:${endedBelow}`
}

export function decodeCommitQuestion(about: string): CommitQuestion | null {
  const [, position = '', lsn = '', id = ''] =
    /^commits:([^:]+):([^:]+):(\d{1,18})$/.exec(about) ?? []
  const [wanted, replayed] = [readPosition(position), parseLsn(lsn)]
  return wanted === null || replayed === null ? null : { wanted, replayed, endedBelow: BigInt(id) }
}

export function encodeCommits(commits: Commits | null): string {
  if (commits === null) return NO_POSITION
  return `${writeLsn(commits.flushed)}:${commits.isSlowToFlush ? 'slow' : 'soon'}:${commits.ids.join()}`
}

export function decodeCommits(bytes: Uint8Array): Commits | null {
  const text = Buffer.from(bytes).toString('latin1')
  const [, lsn = '', pace, ids = ''] =
    /^([^:]+):(slow|soon):(\d{1,18}(?:,\d{1,18})*)?$/.exec(text) ?? []
  const flushed = parseLsn(lsn)
  return flushed === null ? null : { ids: idsIn(ids), flushed, isSlowToFlush: pace === 'slow' }
}

export function encodeStandbys(answer: StandbysAnswer | null): string {
  if (answer === null || answer === 'none') return answer ?? NO_POSITION
  const { flushed, confirmed, isStalled } = answer
  return `${writeLsn(flushed)}:${writeLsn(confirmed)}:${isStalled ? 'stalled' : 'flowing'}`
}

export function decodeStandbys(text: string): StandbysAnswer | null {
  if (text === 'none') return text
  const [first = '', second = '', state] = text.split(':')
  const [flushed, confirmed] = [parseLsn(first), parseLsn(second)]
  if (flushed === null || confirmed === null) return null
  return { flushed, confirmed, isStalled: state === 'stalled' }
}

export function encodeSighting({ primary, position }: Sighting): string {
  return `${primary}:${position ?? NO_POSITION}`
}

export function decodeSighting(text: string): Sighting | null {
  const [primary, position = ''] = text.split(':')
  if (primary !== 'up' && primary !== 'stopped' && primary !== 'silent') return null
  return { primary, position: readPosition(position) === null ? null : position }
}

/** Null for an empty or malformed response. */
export function decodePosition(bytes: Uint8Array): string | null {
  const position = Buffer.from(bytes).toString('latin1')
  return readPosition(position) === null ? null : position
}
