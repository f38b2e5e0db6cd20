/**
 * `/reedbase/users/1.0`: one question and one answer, each a JSON object in a length-prefixed
 * frame, on a stream that Noise has encrypted and authenticated.
 *
 * Question: `{ "digest": DIGEST, "users": [RECORD…], "wanted": [NAME…] }`. Answer: `{ "digest":
 * DIGEST, "versions": [[NAME, VERSION, TAG]…] | null, "users": [RECORD…], "refused": REFUSAL |
 * null }`. `versions` is null when the digests agree after the answering node has merged the
 * records of the question.
 *
 * RECORD is `{ "name", "version", "tag", "access": { "verifier", "databases", "writes" } | null }`.
 * `access` also has `"monitors": true` for a user with that right.
 * DIGEST is SHA-256 in hexadecimal digits over the sorted versions. An unknown REFUSAL reads as
 * `failed`.
 */
import { createHash } from 'node:crypto'
import type { Allowed } from '../../../../base/core/allowed.ts'
import type { UserCommand } from '../core/commands.ts'
import { USER_RECORDS_MAX } from '../core/exchange.ts'
import {
  REMOVED_USERS_MAX,
  type UserAccess,
  USER_DATABASES_MAX,
  type UserRecord,
  type Users,
  USERS_MAX,
  type UsersRefusal,
  type UserVersion,
} from '../core/users.ts'
import { isLabel, isDatabaseName } from '../../../../base/name-forms.ts'
import {
  type Decoded,
  isCount,
  refuse,
  type RequestProtocol,
} from '../../../../mesh/membership/wire/decoding.ts'
import {
  encodeJson,
  type Fields,
  fieldsOf,
  isListOf,
  parseFields,
} from '../../../../base/json-fields.ts'

export const USERS_PROTOCOL = '/reedbase/users/1.0'
/** Size limit of a question or answer about users. */
export const USERS_MESSAGE_BYTES_MAX = 512 << 10
/** A password's verifier, as in `pg_authid`: iterations, salt, stored key, server key. */
export const scramVerifierForm =
  /^SCRAM-SHA-256\$([1-9]\d{0,8}):([A-Za-z0-9+/]{2,128}={0,2})\$([A-Za-z0-9+/]{43}=):([A-Za-z0-9+/]{43}=)$/

export interface UsersQuestion {
  readonly digest: string
  readonly users: readonly UserRecord[]
  readonly wanted: readonly string[]
}

/** Reasons to refuse records; the keys protocol uses the same ones. */
export type UsersAnswerRefusal = UsersRefusal | 'stranger' | 'failed' | 'busy' | 'forbidden'

export interface UsersAnswer {
  readonly digest: string
  readonly versions: readonly UserVersion[] | null
  readonly users: readonly UserRecord[]
  /** Why the receiver did not accept every record of the question; null when it did. */
  readonly refused: UsersAnswerRefusal | null
}

export function usersDigest(users: Users): string {
  const versions = [...users.values()]
    .map(({ name, version, tag }) => `${name} ${version} ${tag}\n`)
    .sort()
  return createHash('sha256').update(versions.join('')).digest('hex')
}

export const encodeUsersQuestion: (question: UsersQuestion) => Uint8Array = encodeJson

export const USERS_REQUESTS: RequestProtocol<UsersQuestion, UsersAnswer> = {
  id: USERS_PROTOCOL,
  bytesMax: USERS_MESSAGE_BYTES_MAX,
  question: { encode: encodeUsersQuestion, decode: decodeUsersQuestion },
  answer: { encode: encodeUsersAnswer, decode: decodeUsersAnswer },
}

export function encodeUsersAnswer({ versions, ...answer }: UsersAnswer): Uint8Array {
  const compact = versions?.map(({ name, version, tag }) => [name, version, tag]) ?? null
  return Buffer.from(JSON.stringify({ ...answer, versions: compact }))
}

/** Decodes a peer's question. Never throws. */
export function decodeUsersQuestion(bytes: Uint8Array): Decoded<UsersQuestion> {
  const { digest, users, wanted } = parse(bytes)
  const records = readUserRecords(users, USER_RECORDS_MAX)
  if (!isDigest(digest)) return refuse('without a digest')
  if (records === null) return refuse('without a list of users')
  return isListOf(wanted, isLabel, USER_RECORDS_MAX)
    ? { ok: true, value: { digest, users: records, wanted } }
    : refuse('without a list of wanted names')
}

/** Decodes a peer's answer. Never throws. */
export function decodeUsersAnswer(bytes: Uint8Array): Decoded<UsersAnswer> {
  const { digest, versions, users, refused } = parse(bytes)
  const records = readUserRecords(users, USER_RECORDS_MAX)
  if (!isDigest(digest)) return refuse('without a digest')
  if (records === null) return refuse('without a list of users')
  const list = versions === null ? null : readVersions(versions)
  if (list === undefined) return refuse('without a list of versions')
  return {
    ok: true,
    value: { digest, versions: list, users: records, refused: readRefusal(refused) },
  }
}

/** Returns null unless all records are valid and have different names. */
export function readUserRecords(value: unknown, countMax: number): UserRecord[] | null {
  if (!isListOf(value, isUserRecord, countMax)) return null
  const names = new Set(value.map(({ name }) => name))
  return names.size === value.length ? value.map(copyRecord) : null
}

function isUserAccess(value: unknown): value is UserAccess {
  const { verifier, databases, writes, monitors = false } = fieldsOf(value)
  return (
    isVerifier(verifier) &&
    isAllowedDatabases(databases) &&
    typeof writes === 'boolean' &&
    typeof monitors === 'boolean'
  )
}

/** Returns null for a malformed command. */
export function readUserCommand(value: unknown): UserCommand | null {
  const { action, name, access, verifier } = fieldsOf(value)
  if (!isLabel(name)) return null
  if (action === 'remove') return { action, name }
  if (action === 'add' && isUserAccess(access)) return { action, name, access }
  return action === 'password' && isVerifier(verifier) ? { action, name, verifier } : null
}

function isVerifier(value: unknown): value is string {
  return typeof value === 'string' && scramVerifierForm.test(value)
}

function isUserRecord(value: unknown): value is UserRecord {
  const { name, version, tag, access } = fieldsOf(value)
  return isVersion(name, version, tag) && (access === null || isUserAccess(access))
}

function isAllowedDatabases(value: unknown): value is Allowed {
  return value === 'all' || isListOf(value, isDatabaseName, USER_DATABASES_MAX)
}

/** Leaves out fields that a later version may add. */
function copyRecord({ name, version, tag, access }: UserRecord): UserRecord {
  if (access === null) return { name, version, tag, access }
  const { verifier, databases, writes, monitors } = access
  const rights = { databases, writes, ...(monitors === true ? { monitors } : {}) }
  return { name, version, tag, access: { verifier, ...rights } }
}

function readVersions(value: unknown): UserVersion[] | undefined {
  const isTuple = (item: unknown): item is [string, number, string] =>
    Array.isArray(item) && isVersion(item[0], item[1], item[2])
  return isListOf(value, isTuple, USERS_MAX + REMOVED_USERS_MAX)
    ? value.map(([name, version, tag]) => ({ name, version, tag }))
    : undefined
}

function isVersion(name: unknown, version: unknown, tag: unknown): boolean {
  return isLabel(name) && isCount(version) && typeof tag === 'string' && /^[0-9a-f]{8}$/.test(tag)
}

function readRefusal(value: unknown): UsersAnswerRefusal | null {
  if (value === null) return null
  const refusals = ['full', 'ahead', 'stranger', 'failed', 'busy', 'forbidden'] as const
  return refusals.find((refusal) => refusal === value) ?? 'failed'
}

function isDigest(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)
}

function parse(bytes: Uint8Array): Fields {
  return bytes.length > USERS_MESSAGE_BYTES_MAX ? {} : parseFields(bytes)
}
