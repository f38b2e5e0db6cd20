/** Parsers of flag values that several commands share. Bad values throw ERR_OPTION_INVALID. */
import { MeshError } from '../base/errors.ts'
import { readNumber, readPercent } from '../base/options/values.ts'
import { readDuration, writeDuration } from '../base/options/core/quantity.ts'

const dayMs = 24 * 3_600_000

export function durationFlag(
  flag: string,
  text: string,
  { minMs = 1, maxMs = dayMs }: { readonly minMs?: number; readonly maxMs?: number } = {},
): number {
  const ms = readDuration(text)
  if (ms !== null && ms >= minMs && ms <= maxMs) return ms
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `${flag} ${JSON.stringify(text)} is not a duration from ${writeDuration(minMs)} to ${writeDuration(maxMs)}`,
    { nextStep: 'Give a number with its unit: ms, s, m or h.' },
  )
}

/** Reads a ping interval, where a plain number means seconds. */
export function intervalFlag(text: string | undefined): number | null {
  if (text === undefined) return null
  return durationFlag('--interval', readNumber(text) === null ? text : `${text}s`, {
    minMs: 100,
    maxMs: 3_600_000,
  })
}

export function percentFlag(flag: string, text: string | undefined, min = 0): number | undefined {
  if (text === undefined) return undefined
  const percent = readPercent(text)
  if (percent !== null && percent >= min && percent <= 100) return percent
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `${flag} ${JSON.stringify(text)} is not a percentage from ${min} to 100`,
    { nextStep: `Give a number, for example ${flag} 80.` },
  )
}

/** Reads a threshold. `default`, the node's own threshold, becomes null. */
export function thresholdFlag(flag: string, text: string | undefined): number | null | undefined {
  return text === 'default' ? null : percentFlag(flag, text, 1)
}

/** Collects the values of a flag that may be repeated. */
export function repeated(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value]
}
