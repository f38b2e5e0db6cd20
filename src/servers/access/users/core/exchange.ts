/**
 * Finds the user records that two members lack. A member sends the digest of its versions. If the
 * peer's digest differs, the peer responds with all its versions. Each then sends what the other
 * lacks, latest first, in as many rounds as it takes.
 */
import { isLater, type UserRecord, type Users, type UserVersion } from './users.ts'

/** Limit for the records in one message, and for the names that it may request. */
export const USER_RECORDS_MAX = 32
/** Limit for the rounds of one exchange: enough for two members that have nothing in common. */
export const USER_ROUNDS_MAX = 64

export interface UserDifference {
  /** Records that the peer lacks, or has in an older version. */
  readonly lackedThere: readonly UserRecord[]
  /** Names whose local record is missing or older. */
  readonly lackedHere: readonly string[]
}

export function compareUsers(users: Users, theirs: readonly UserVersion[]): UserDifference {
  const known = new Map(theirs.map((version) => [version.name, version]))
  const lackedThere = [...users.values()].filter((record) => {
    const other = known.get(record.name)
    return other === undefined || isLater(record, other)
  })
  const lackedHere = theirs.filter((version) => {
    const own = users.get(version.name)
    return own === undefined || isLater(version, own)
  })
  return {
    lackedThere: latest(lackedThere),
    lackedHere: latest(lackedHere).map(({ name }) => name),
  }
}

/** Returns the local records with these names, as many as a message holds. */
export function recordsOf(users: Users, names: readonly string[]): UserRecord[] {
  return names
    .slice(0, USER_RECORDS_MAX)
    .map((name) => users.get(name))
    .filter((record) => record !== undefined)
}

function latest<Version extends UserVersion>(versions: readonly Version[]): Version[] {
  return versions
    .toSorted((one, other) => (isLater(one, other) ? -1 : 1))
    .slice(0, USER_RECORDS_MAX)
}
