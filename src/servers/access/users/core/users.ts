/**
 * Users of database protocols, which every node of the mesh knows. Any node may change a user;
 * members that meet exchange the records that one of them lacks (exchange.ts). The latest record of
 * a name wins, so the order in which changes arrive does not matter. A removal is a record too, so
 * that a node that missed it cannot bring the user back.
 */
import type { Allowed } from '../../../../base/core/allowed.ts'

/** Limit for the users of a mesh. */
export const USERS_MAX = 1_000
/** Limit for records of removed users; the oldest removals are dropped first. */
export const REMOVED_USERS_MAX = 1_000
/** Limit for the databases in the list of one user. */
export const USER_DATABASES_MAX = 64
/**
 * How far a record's version may be ahead of the accepting node's clock. A higher version comes
 * from a wrong clock, and the highest possible one could never be superseded.
 */
export const USER_VERSION_LEAD_MS_MAX = 86_400_000

export interface UserAccess {
  /** SCRAM-SHA-256 verifier of the password, as PostgreSQL writes it. */
  readonly verifier: string
  readonly databases: Allowed
  /** False allows only statements that read. */
  readonly writes: boolean
  /** True allows reading the statements of all clients. Absent counts as false. */
  readonly monitors?: boolean
}

/** Identifies one version of a user's record. */
export interface UserVersion {
  readonly name: string
  /** Wall time of the change in milliseconds, or one more than the version before it. */
  readonly version: number
  /** Eight random hexadecimal digits. The greater one wins between equal versions. */
  readonly tag: string
}

export interface UserRecord extends UserVersion {
  /** Null for a removed user. */
  readonly access: UserAccess | null
}

/** Records by name. */
export type Users = ReadonlyMap<string, UserRecord>

/** Wall time and random tag of a change. */
export interface ChangeMoment {
  readonly nowWallMs: number
  readonly tag: string
}

/** `full`: there are too many users; `ahead`: the sender's clock is over a day ahead. */
export type UsersRefusal = 'full' | 'ahead'

export interface UsersMerge {
  readonly users: Users
  /** Names whose record changed. */
  readonly changed: readonly string[]
  /** Why at least one record was not accepted. */
  readonly refused: UsersRefusal | null
}

/** Returns the users that are not removed, sorted by name. */
export function presentUsers(users: Users): Array<UserRecord & { readonly access: UserAccess }> {
  return [...users.values()]
    .filter(isPresent)
    .sort((one, other) => (one.name < other.name ? -1 : 1))
}

/** Sets a user's access; null removes the user. The new record supersedes all known versions. */
export function changeUser(
  users: Users,
  name: string,
  access: UserAccess | null,
  { nowWallMs, tag }: ChangeMoment,
): Users {
  const version = Math.max(Math.trunc(nowWallMs), (users.get(name)?.version ?? 0) + 1)
  return forgetOldRemovals(new Map(users).set(name, { name, version, tag, access }))
}

export function mergeUsers(
  users: Users,
  records: readonly UserRecord[],
  nowWallMs: number,
): UsersMerge {
  const merged = new Map(users)
  let present = presentUsers(users).length
  let refused: UsersRefusal | null = null
  const changed: string[] = []
  for (const record of records) {
    const own = merged.get(record.name)
    if (own !== undefined && !isLater(record, own)) continue
    const added = Number(record.access !== null) - Number((own?.access ?? null) !== null)
    if (record.version > Math.max(nowWallMs, own?.version ?? 0) + USER_VERSION_LEAD_MS_MAX)
      refused = 'ahead'
    else if (added > 0 && present >= USERS_MAX) refused ??= 'full'
    else {
      merged.set(record.name, record)
      changed.push(record.name)
      present += added
    }
  }
  return changed.length === 0
    ? { users, changed, refused }
    : { users: forgetOldRemovals(merged), changed, refused }
}

export function isLater(one: UserVersion, other: UserVersion): boolean {
  return one.version === other.version ? one.tag > other.tag : one.version > other.version
}

function isPresent(record: UserRecord): record is UserRecord & { readonly access: UserAccess } {
  return record.access !== null
}

function forgetOldRemovals(users: Map<string, UserRecord>): Users {
  const removed = [...users.values()].filter((record) => !isPresent(record))
  if (removed.length <= REMOVED_USERS_MAX) return users
  removed.sort((one, other) => (isLater(one, other) ? -1 : 1))
  for (const { name } of removed.slice(REMOVED_USERS_MAX)) users.delete(name)
  return users
}
