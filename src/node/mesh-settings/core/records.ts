/**
 * Changes of settings of the whole mesh, as the nodes agree on them. A record names who changed the
 * setting, and carries its last changes. A removed setting leaves a record without a value.
 */
import type { MeshSetting } from './settings.ts'

export interface SettingChange {
  /** The new value; null if the setting was removed. */
  readonly value: string | null
  /** The operator's account at the node; empty if unknown. */
  readonly by: string
  /** The node where the setting was changed. */
  readonly node: string
  /** The author's PeerId, proved by a signature. Empty if the signature is missing or wrong. */
  readonly peerId: string
  readonly atWallMs: number
}

export interface EarlierChange extends Omit<SettingChange, 'peerId'> {
  readonly version: number
}

export interface SettingRecord extends SettingChange {
  readonly key: string
  /** Rises with each change of any setting. */
  readonly version: number
  /** Earlier changes, latest first. */
  readonly earlier: readonly EarlierChange[]
}

export type SettingRecords = ReadonlyMap<string, SettingRecord>

export const EARLIER_CHANGES_MAX = 9
/** Maximum number of removed settings that keep their records. The oldest go first. */
export const REMOVED_SETTINGS_MAX = 50

/** The last changes of a setting, latest first. */
export function changesOf(record: SettingRecord): readonly EarlierChange[] {
  const { version, value, by, node, atWallMs, earlier } = record
  return [{ version, value, by, node, atWallMs }, ...earlier]
}

/** Formats the author as `ann at db1`, or just the node if the account is unknown. */
export function authorOf({ by, node }: Pick<SettingChange, 'by' | 'node'>): string {
  return by === '' ? node : `${by} at ${node}`
}

/** Returns the settings that have a value, in the order of their changes. */
export function presentSettings(records: SettingRecords): MeshSetting[] {
  return [...records.values()]
    .sort((one, other) => one.version - other.version)
    .flatMap(({ key, value }) => (value === null ? [] : [{ key, value }]))
}

/** The version of the last change; 0 before the first. */
export function versionOf(records: SettingRecords): number {
  return Math.max(0, ...Array.from(records.values(), ({ version }) => version))
}

/** Returns the oldest removal to delete, or null while their number is within the limit. */
export function oldestRemoval(records: SettingRecords): SettingRecord | null {
  const removed = [...records.values()].filter(({ value }) => value === null)
  if (removed.length <= REMOVED_SETTINGS_MAX) return null
  return removed.reduce((oldest, record) => (record.version < oldest.version ? record : oldest))
}

/** Compares what the author has signed. The version is not part of it. */
export function isSameChange(one: SettingRecord, other: SettingRecord): boolean {
  return one.peerId === other.peerId && one.atWallMs === other.atWallMs && one.value === other.value
}
