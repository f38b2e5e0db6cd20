/**
 * Reads agreed settings without their retired options. The agreed record stays as it is, because
 * it is signed, and nodes of the last release still apply it during an upgrade.
 */
import {
  type Cleaned,
  covers,
  isRetiredPart,
  RETIRED_OPTIONS,
  type RetiredOption,
} from '../config/retired/options.ts'
import { DATABASE_PREFIX } from './apply-settings.ts'
import type { SettingRecord, SettingRecords } from './core/records.ts'

/** A setting of which nothing is left counts as removed. */
export function withoutRetiredSettings(
  records: Iterable<SettingRecord>,
  retired: readonly RetiredOption[] = RETIRED_OPTIONS,
): Cleaned<SettingRecords> {
  const kept = new Map<string, SettingRecord>()
  const removed = new Set<RetiredOption>()
  for (const record of records) {
    let { value } = record
    for (const option of retired) {
      const rest = value === null ? null : restOf(record.key, value, option)
      if (rest !== value) removed.add(option)
      value = rest
    }
    kept.set(record.key, { ...record, value })
  }
  return { kept, removed: [...removed] }
}

function restOf(key: string, value: string, option: RetiredOption): string | null {
  if (key === option.key && covers(option, value)) return null
  if (!key.startsWith(DATABASE_PREFIX)) return value
  const parts = value.split(',').filter((part) => !isRetiredPart(option, part))
  return parts.length === 0 ? null : parts.join(',')
}
