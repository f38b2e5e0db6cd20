/** Reads the `details` of a MeshError that another process has sent as JSON. */

type Details = Record<string, string | number | boolean | null>

const detailsMax = 64

/** Text that was cut off at its limit, or is garbled, gives no details: the error still counts. */
export function decodeDetails(json: string): Details {
  let parsed: unknown
  try {
    parsed = JSON.parse(json)
  } catch {
    return {}
  }
  if (typeof parsed !== 'object' || parsed === null) return {}
  const isPlain = ([, value]: [string, unknown]): boolean =>
    value === null || ['string', 'number', 'boolean'].includes(typeof value)
  const entries = Object.entries(parsed).slice(0, detailsMax).filter(isPlain)
  return Object.fromEntries(entries) as Details
}
