/** The warnings of a result as a header, for formats whose body has no place for them. */
import {
  boundWarnings,
  type QueryWarning,
  type WarningLimits,
} from '../../../query-protocol/core/warnings.ts'

/** Proxies such as nginx take 4 KiB for all headers of a response. */
const HEADER_BYTES_MAX = 3_000

/** Ever smaller selections. The last is a single count, which always fits. */
const SELECTIONS: readonly WarningLimits[] = [
  ...[8, 4, 2, 1].map((detailsMax) => ({ detailsMax, tablesMax: 12 })),
  { detailsMax: 1, tablesMax: 4 },
  { detailsMax: 1, tablesMax: 0 },
  { detailsMax: 0, tablesMax: 1 },
  { detailsMax: 0, tablesMax: 0 },
]

export function warningHeaders(
  warnings: readonly QueryWarning[],
): Readonly<Record<string, string>> {
  if (warnings.length === 0) return {}
  let text = ''
  for (const limits of SELECTIONS) {
    text = asciiJson(boundWarnings(warnings, limits))
    if (text.length <= HEADER_BYTES_MAX) break
  }
  return { 'x-reedbase-warnings': text }
}

function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(
    /[^\x20-\x7e]/g,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
