/** Chooses what a node takes of the settings on which the nodes have agreed. */
import { isSameChange, type SettingRecord, type SettingRecords } from './records.ts'

/** The coordination group or the etcd in which settings were agreed on. */
export interface SettingsSource {
  readonly id: string
  /** Returns whether settings of the source with this id still hold here. */
  readonly continues: (earlierId: string) => boolean
  /**
   * Whether the source may lose or bring back changes, as an etcd can to which others write, or
   * that was restored. The voters of a group cannot.
   */
  readonly isGuarded: boolean
}

/** Settings in force at a node, with the id of their source; null if it is unknown. */
export interface KeptSettings {
  readonly records: SettingRecords
  readonly source: string | null
}

/**
 * Why a node refuses an agreed record:
 * - `unsigned`: no node has signed it;
 * - `forbidden`: this node takes no changes from its author;
 * - `older`: this node has seen a later change;
 * - `missing`: the setting is gone, though nobody has removed it.
 */
export type Refusal = 'unsigned' | 'forbidden' | 'older' | 'missing'

export interface RefusedRecord {
  readonly record: SettingRecord
  readonly refusal: Refusal
}

export interface TakenSettings {
  /** Records in force at this node. */
  readonly taken: SettingRecords
  /** Agreed records that this node does not take, by key. */
  readonly refused: ReadonlyMap<string, RefusedRecord>
}

export interface TakingRules {
  /** Returns whether this node takes changes of the given node. */
  readonly mayChange: (peerId: string) => boolean
  readonly isGuarded: boolean
}

/** Removed settings that a node remembers after a guarded source has forgotten them. */
export const REMOVALS_REMEMBERED_MAX = 1_000

/** Where a node refuses a change, the record that it has taken before stays in force. */
export function takeSettings(
  before: SettingRecords,
  agreed: SettingRecords,
  { mayChange, isGuarded }: TakingRules,
): TakenSettings {
  const taken = new Map<string, SettingRecord>()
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
            : isGuarded && known !== undefined && record.atWallMs <= known.atWallMs
              ? 'older'
              : null
    if (refusal !== null) refused.set(key, { record, refusal })
    const inForce = refusal === null ? record : known
    if (inForce !== undefined) taken.set(key, inForce)
  }
  if (!isGuarded) return { taken, refused }
  const gone = [...before.values()].filter(({ key }) => !agreed.has(key))
  for (const lost of gone.filter(({ value }) => value !== null)) {
    const record = { ...lost, version: 0 }
    taken.set(record.key, record)
    refused.set(record.key, { record, refusal: 'missing' })
  }
  // Without the removals, an old value could come back.
  const removals = gone
    .filter(({ value }) => value === null)
    .sort((one, other) => other.atWallMs - one.atWallMs)
    .slice(0, REMOVALS_REMEMBERED_MAX)
  for (const removal of removals) taken.set(removal.key, { ...removal, earlier: [] })
  return { taken, refused }
}
