import { MeshError } from '../base/errors.ts'
import { readDuration } from '../base/options/core/quantity.ts'

/** Reads `--at`: how long ago, or a time. @throws MeshError ERR_OPTION_INVALID */
export function momentFlag(text: string, nowMs: number): number {
  const agoMs = readDuration(text)
  const written = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/.test(text) ? Date.parse(text) : NaN
  const wallMs = agoMs === null ? written : Math.round(nowMs - agoMs)
  if (wallMs >= 0) return wallMs
  throw new MeshError('ERR_OPTION_INVALID', `--at ${JSON.stringify(text)} is no time`, {
    nextStep: 'Write --at 10m, or --at 2026-07-14T14:03:00Z.',
  })
}
