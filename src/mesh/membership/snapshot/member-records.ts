/**
 * `member-records.json`: the signed records of the members that this node expects, and of removed
 * ones. With it a member that never returns stays listed over restarts, and a removed one stays
 * away.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { errorMessage } from '../../../base/errors.ts'
import { readJsonFile, writeJsonFile } from '../../../base/files/json-file.ts'
import { isListOf, isMapping } from '../../../base/json-fields.ts'
import type { Log } from '../../../base/log.ts'
import { type Clock, wallOf } from '../../../base/time/clock.ts'
import { holdsCopy } from '../core/members/member-table.ts'
import type { Member, SavedMember } from '../core/types.ts'
import type { RecordVerifier } from '../wire/signatures.ts'

const fileName = 'member-records.json'
export const RECORDS_MAX = 1_024
const envelopesBytesMax = 4 << 20

export interface StoredRecord {
  /** The signed record in base64. */
  readonly envelope: string
  readonly removedBy: string | null
  /** The signed leave of a stopped member in base64. */
  readonly leave?: string
  /** Unix milliseconds of the failure, leave or removal; null for a living member. */
  readonly sinceWallMs: number | null
}

interface LoadDeps {
  readonly cluster: string
  readonly verifier: RecordVerifier
  readonly clock: Clock
  readonly log: Log
}

/** Selects the records to store. Beyond the bounds, the members that went longest ago drop out. */
export function recordsToStore(members: readonly Member[], clock: Clock): StoredRecord[] {
  const goneMs = ({ state, probationUntilMs, stateSinceMs }: Member): number | null =>
    state === 'left' || (state === 'failed' && probationUntilMs === null) ? stateSinceMs : null
  const nowMs = clock.nowMs()
  let bytes = 0
  return members
    .filter(({ leave, signed }) => leave === undefined || holdsCopy(signed.record))
    .sort((one, other) => (goneMs(other) ?? nowMs) - (goneMs(one) ?? nowMs))
    .slice(0, RECORDS_MAX)
    .filter(({ signed }) => (bytes += signed.envelope.length) <= envelopesBytesMax)
    .map((member) => ({
      envelope: Buffer.from(member.signed.envelope).toString('base64'),
      removedBy: member.removedBy,
      ...(member.leave && { leave: Buffer.from(member.leave.envelope).toString('base64') }),
      sinceWallMs: goneMs(member) === null ? null : wallOf(clock, member.stateSinceMs),
    }))
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function saveMemberRecords(
  dataDir: string,
  cluster: string,
  records: readonly StoredRecord[],
): Promise<void> {
  await writeJsonFile(join(dataDir, fileName), { cluster, records })
}

export async function removeMemberRecords(dataDir: string): Promise<void> {
  await rm(join(dataDir, fileName), { force: true })
}

/** Reads the members of this cluster. Warns of a damaged file, and never throws. */
export async function loadMemberRecords(
  dataDir: string,
  { cluster, verifier, clock, log }: LoadDeps,
): Promise<SavedMember[]> {
  const file = await readJsonFile(join(dataDir, fileName), {
    bytesMax: 2 * envelopesBytesMax,
    read: ({ cluster: label, records }) =>
      isListOf(records, isStoredRecord, RECORDS_MAX) ? { label, records } : null,
    nextStep: 'Compare rdb members with the hosts that you expect.',
  }).catch((error: unknown) => {
    log.warn({ err: error }, `members that do not return may be unlisted: ${errorMessage(error)}`)
    return null
  })
  if (file?.label !== cluster) return []
  return file.records.flatMap(({ envelope, removedBy, leave: stored, sinceWallMs }) => {
    const signed = verifier.verifyRecord(bytesOf(envelope))
    const leave = stored === undefined ? null : verifier.verifyLeave(bytesOf(stored))
    const ageMs = sinceWallMs === null ? 0 : Math.max(0, clock.wallMs() - sinceWallMs)
    return signed === null ? [] : [{ signed, removedBy, leave, ageMs }]
  })
}

function bytesOf(base64: string): Uint8Array {
  return new Uint8Array(Buffer.from(base64, 'base64'))
}

function isStoredRecord(value: unknown): value is StoredRecord {
  if (!isMapping(value)) return false
  const { envelope, removedBy, leave, sinceWallMs } = value
  return (
    typeof envelope === 'string' &&
    (removedBy === null || typeof removedBy === 'string') &&
    (leave === undefined || typeof leave === 'string') &&
    (sinceWallMs === null || Number.isFinite(sinceWallMs))
  )
}
