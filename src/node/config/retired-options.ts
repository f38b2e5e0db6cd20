/** Released options that are still accepted, but have no effect. */
import type { Log } from '../../base/log.ts'
import type { SourcedOptions } from './sources.ts'

/** Says what has replaced each option. */
const REPLACEMENTS = new Map([
  [
    'routing.choice.slowSharePerSecond',
    'the estimate now decides for each read whether it leaves a slow copy',
  ],
])

export function warnOfRetiredOptions(given: SourcedOptions, log: Log): void {
  for (const [option, replacement] of REPLACEMENTS)
    if (given.has(option))
      log.warn({ option }, `The option ${option} has no effect: ${replacement}. Remove the option.`)
}
