/** Decides which of the agreed settings a node accepts. */
import { isSameChange, type SettingRecord, type SettingRecords, versionOf } from './records.ts'

/** The coordination group or the etcd in which settings were agreed on. */
export interface SettingsSource {
  readonly id: string
  /** Returns whether settings of the source with this id still hold here. */
  readonly continues: (earlierId: string) => boolean
  /**
   * Whether the source may lose changes or bring back old ones. That can happen to an etcd that
   * others write to or that was restored. A coordination group only does so together with its
   * log, which `hasGoneBack` detects.
   */
  readonly mayRollBack: boolean
}

/** Settings in force at a node, with the id of their source; null if it is unknown. */
export interface CachedSettings {
  readonly records: SettingRecords
  readonly source: string | null
}

/**
 * Why a node refuses an agreed record:
 * - `unsigned`: no node has signed it;
 * - `forbidden`: this node accepts no changes from its author;
 * - `older`: this node has seen a later change;
 * - `missing`: the setting is gone, though nobody has removed it.
 */
export type Refusal = 'unsigned' | 'forbidden' | 'older' | 'missing'

export interface RefusedRecord {
  readonly record: SettingRecord
  readonly refusal: Refusal
}

export interface AcceptedSettings {
  /** Records in force at this node. */
  readonly accepted: SettingRecords
  /** Agreed records that this node refuses, by key. */
  readonly refused: ReadonlyMap<string, RefusedRecord>
}

export interface AcceptRules {
  /** Returns whether this node accepts changes from the given node. */
  readonly mayChange: (peerId: string) => boolean
  readonly mayRollBack: boolean
}

/** Maximum number of removals that a node remembers after etcd has dropped their records. */
export const REMOVALS_REMEMBERED_MAX = 1_000

/** Returns whether a coordination group lacks changes that this node has accepted from it. */
export function hasGoneBack(before: SettingRecords, agreed: SettingRecords): boolean {
  return (
    versionOf(agreed) < versionOf(before) ||
    // Later changes hide the loss from the versions. A record that was found missing has version 0.
    [...before.values()].some(({ key, version, atWallMs }) => {
      const record = agreed.get(key)
      return record === undefined ? version === 0 : record.atWallMs < atWallMs
    })
  )
}

/** Filters the agreed records. If a change is refused, the last accepted record stays in force. */
export function acceptSettings(
  before: SettingRecords,
  agreed: SettingRecords,
  { mayChange, mayRollBack }: AcceptRules,
): AcceptedSettings {
  const accepted = new Map<string, SettingRecord>()
  const refused = new Map<string, RefusedRecord>()
  for (const [key, record] of agreed) {
    const known = before.get(key)
    const refusal =
      known !== undefined && isSameChange(known, record)
        ? null
        : record.peerId === ''
          ? 'unsigned'
          : !mayChange(record.peerId)
            ? 'forbidden'
            : mayRollBack && known !== undefined && record.atWallMs <= known.atWallMs
              ? 'older'
              : null
    if (refusal !== null) refused.set(key, { record, refusal })
    const inForce = refusal === null ? record : known
    if (inForce !== undefined) accepted.set(key, inForce)
  }
  if (!mayRollBack) return { accepted, refused }
  const gone = [...before.values()].filter(({ key }) => !agreed.has(key))
  for (const lost of gone.filter(({ value }) => value !== null)) {
    const record = { ...lost, version: 0 }
    accepted.set(record.key, record)
    refused.set(record.key, { record, refusal: 'missing' })
  }
  // Without the removals, an old value could come back.
  const removals = gone
    .filter(({ value }) => value === null)
    .sort((one, other) => other.atWallMs - one.atWallMs)
    .slice(0, REMOVALS_REMEMBERED_MAX)
  for (const removal of removals) accepted.set(removal.key, { ...removal, earlier: [] })
  return { accepted, refused }
}
