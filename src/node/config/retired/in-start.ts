/** Removes retired options from the flags and variables of a start. */
import type { OptionSources } from '../sources.ts'
import { databaseTexts, withDatabaseTexts } from '../start-flags.ts'
import {
  type Cleaned,
  covers,
  isRetiredPart,
  RETIRED_OPTIONS,
  type RetiredOption,
} from './options.ts'

export function withoutRetiredFlags(
  sources: OptionSources,
  retired: readonly RetiredOption[] = RETIRED_OPTIONS,
): Cleaned<OptionSources> {
  let kept = sources
  const removed = retired.filter((option) => {
    const before = kept
    const { key, env = '' } = option
    if (covers(option, kept.flags[key])) kept = { ...kept, flags: without(kept.flags, key) }
    if (covers(option, kept.env[env])) kept = { ...kept, env: without(kept.env, env) }
    const isKept = (part: string, at: number): boolean => at === 0 || !isRetiredPart(option, part)
    for (const list of ['databases', 'follow'] as const) {
      const texts = databaseTexts(kept, list) ?? []
      const cleaned = texts.map((text) => text.split(',').filter(isKept).join(','))
      if (String(cleaned) !== String(texts)) kept = withDatabaseTexts(kept, list, cleaned)
    }
    return kept !== before
  })
  return { kept, removed }
}

function without<Value>(all: Readonly<Record<string, Value>>, key: string): Record<string, Value> {
  return Object.fromEntries(Object.entries(all).filter(([name]) => name !== key))
}
